//! Rewrites the command line before parsing, for compatibility with the Go implementation: other names of the
//! executable select a subcommand, and long flags may have a single dash.

use std::ffi::OsString;
use std::path::Path;

/// Other names of the executable and the subcommands that they stand for.
const ALIASES: [(&str, &[&str]); 4] = [
    ("bigfleetctl", &["ctl"]),
    ("bigfleet-operator", &["operator"]),
    ("bigfleet-unschedulable-pod-controller", &["pod-controller"]),
    ("bigfleet-pod-controller", &["pod-controller"]),
];
const PROVIDER_PREFIX: &str = "bigfleet-provider-";
/// kubectl runs an executable of this name for `kubectl bigfleet`.
pub(crate) const KUBECTL_PLUGIN: &str = "kubectl-bigfleet";
/// And one of this name to complete its arguments.
pub(crate) const KUBECTL_COMPLETION: &str = "kubectl_complete-bigfleet";

/// Rewrites the arguments as if `bigfleet SUBCOMMAND` had been typed, with two dashes before every long flag.
/// Those of [`KUBECTL_PLUGIN`] begin with that name and are unchanged, so that `-ojson` means what it does in kubectl.
pub(crate) fn normalise(arguments: impl Iterator<Item = OsString>) -> Result<Vec<String>, String> {
    let mut texts = arguments.map(|argument| {
        argument.into_string().map_err(|bytes| format!("argument {} is not UTF-8", bytes.to_string_lossy()))
    });
    let program = texts.next().transpose()?.unwrap_or_default();
    let name =
        Path::new(&program).file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    if name == KUBECTL_PLUGIN || name == KUBECTL_COMPLETION {
        return std::iter::once(Ok(name)).chain(texts).collect();
    }
    let mut out = vec!["bigfleet".to_owned()];
    if let Some((_, words)) = ALIASES.iter().find(|(alias, _)| *alias == name) {
        out.extend(words.iter().map(|word| (*word).to_owned()));
    } else if let Some(provider) = name.strip_prefix(PROVIDER_PREFIX) {
        out.extend(["provider".to_owned(), provider.to_owned()]);
    }
    for text in texts {
        let text = text?;
        let single = matches!(text.as_bytes(), [b'-', first, second, ..] if first.is_ascii_alphabetic() && *second != b'=');
        // As in kubectl.
        let is_format = matches!(text.as_str(), "-ojson" | "-oyaml" | "-owide" | "-ocsv");
        out.push(if single && !is_format { format!("-{text}") } else { text });
    }
    Ok(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn normal(words: &[&str]) -> Vec<String> {
        normalise(words.iter().map(OsString::from)).unwrap()
    }

    #[test]
    fn other_names_stand_for_subcommands() {
        assert_eq!(normal(&["/usr/bin/bigfleetctl", "needs"]), ["bigfleet", "ctl", "needs"]);
        assert_eq!(normal(&["bigfleet-provider-fakecloud"]), ["bigfleet", "provider", "fakecloud"]);
        assert_eq!(normal(&["./bigfleet", "shard"]), ["bigfleet", "shard"]);
    }

    #[test]
    fn a_single_dash_is_enough() {
        assert_eq!(
            normal(&["bigfleet", "shard", "-listen=:0", "-h", "-o=json", "--id", "-1"]),
            ["bigfleet", "shard", "--listen=:0", "-h", "-o=json", "--id", "-1"]
        );
    }
}
