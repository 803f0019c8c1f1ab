//! One entry of Home's list.

use schemars::JsonSchema;
use serde::Serialize;

/// Findings of one kind that are listed singly.
pub(in crate::api) const NAMED: u32 = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(in crate::api) enum Severity {
    Critical,
    Warning,
    Info,
}

/// Something that needs attention.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(in crate::api) struct Finding {
    pub(in crate::api) severity: Severity,
    title: String,
    cause: String,
    remedy: Option<String>,
    since: Option<String>,
    /// The screen with the details, relative to the dashboard's base path.
    pub(super) link: String,
}

impl Finding {
    pub(super) fn new(
        severity: Severity,
        title: String,
        cause: impl ToString,
        remedy: &str,
        link: String,
    ) -> Self {
        let remedy = (!remedy.is_empty()).then(|| remedy.to_owned());
        Self { severity, title, cause: cause.to_string(), remedy, since: None, link }
    }

    pub(super) fn since(self, since: &Option<String>) -> Self {
        Self { since: since.clone(), ..self }
    }
}

pub(super) fn link(screen: &str, parameters: &[(&str, &str)]) -> String {
    format!("{screen}?{}", serde_urlencoded::to_string(parameters).unwrap_or_default())
}

pub(super) fn counted(count: i64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
