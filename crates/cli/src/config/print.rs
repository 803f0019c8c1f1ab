//! The effective settings of a program, and the output of `--print-config`.

use std::collections::BTreeMap;
use std::fmt;

/// Where a value came from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Flag,
    Environment,
    File,
    Default,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Flag => "flag",
            Self::Environment => "environment",
            Self::File => "file",
            Self::Default => "default",
        })
    }
}

/// The value and origin of every setting, by name. Keys and tokens are in files, so only their paths appear here.
#[derive(Debug, Default)]
pub(super) struct Effective(pub(super) BTreeMap<&'static str, (String, Origin)>);

impl Effective {
    /// One line for each setting: `name = "value" (origin)`.
    pub(super) fn text(&self) -> String {
        self.0.iter().map(|(name, (value, origin))| format!("{name} = {value:?} ({origin})\n")).collect()
    }

    /// A file for `--config`, with the origins as comments.
    pub(super) fn yaml(&self) -> String {
        self.0
            .iter()
            .map(|(name, (value, origin))| format!("{name}: {} # {origin}\n", quote(value)))
            .collect()
    }
}

/// Writes a double-quoted ASCII scalar, which every YAML version reads as the same string.
fn quote(text: &str) -> String {
    let escape = |c: char| match c {
        '"' | '\\' => format!("\\{c}"),
        ' '..='~' => c.to_string(),
        '\0'..='\u{ffff}' => format!("\\u{:04x}", u32::from(c)),
        _ => format!("\\U{:08x}", u32::from(c)),
    };
    format!("\"{}\"", text.chars().map(escape).collect::<String>())
}
