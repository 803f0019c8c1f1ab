//! Formats resource amounts.

use std::collections::BTreeMap;

/// Formats a resource vector on one line: `cpu 2500m, memory 16Gi`.
#[must_use]
pub fn vector(resources: &BTreeMap<String, String>) -> String {
    resources.iter().map(|(name, amount)| format!("{name} {amount}")).collect::<Vec<_>>().join(", ")
}
