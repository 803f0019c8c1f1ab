//! Names that people type: a wrong one is an error that offers the right ones.

use bigfleet_proto::v1alpha1::{Disposition, NeedStatus};
use clap::ArgMatches;

use crate::command::Failure;

const SUGGESTIONS: usize = 5;

/// `DISPOSITION_COOLING_DOWN` as `cooling-down`.
pub(super) fn of_enum(name: &str, prefix: &str) -> String {
    name.trim_start_matches(prefix).to_ascii_lowercase().replace('_', "-")
}

pub(super) fn disposition(disposition: Disposition) -> String {
    match disposition {
        Disposition::Unspecified => "undecided".to_owned(),
        known => of_enum(known.as_str_name(), "DISPOSITION_"),
    }
}

pub(super) fn need_status(status: NeedStatus) -> String {
    of_enum(status.as_str_name(), "NEED_STATUS_")
}

/// The values of a comma-separated flag, in any case, each once; empty when the flag is not given.
pub(super) fn choices<T: Clone + PartialEq>(
    matches: &ArgMatches,
    flag: &str,
    known: impl IntoIterator<Item = T>,
    name: impl Fn(T) -> String,
) -> Result<Vec<T>, Failure> {
    let known: Vec<(String, T)> = known.into_iter().map(|value| (name(value.clone()), value)).collect();
    let mut chosen = Vec::new();
    for word in matches.get_one::<String>(flag).into_iter().flat_map(|text| text.split(',')) {
        let Some((_, value)) = known.iter().find(|(name, _)| name.eq_ignore_ascii_case(word.trim())) else {
            let names: Vec<&str> = known.iter().map(|(name, _)| name.as_str()).collect();
            return Err(Failure::Usage(format!("--{flag}: {word:?} is none of {}", names.join(", "))));
        };
        if !chosen.contains(value) {
            chosen.push(value.clone());
        }
    }
    Ok(chosen)
}

/// `--need` in lower case; empty when it is not given.
pub(super) fn fingerprint_prefix(matches: &ArgMatches) -> Result<String, Failure> {
    let digits = super::text(matches, "need");
    if digits.len() > 32 || !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        let hint = "`bigfleet ctl explain --cluster` shows them";
        return Err(Failure::Usage(format!("--need: {digits:?} is not the start of a fingerprint; {hint}")));
    }
    Ok(digits.to_ascii_lowercase())
}

/// `problem` says where `cluster` was not found.
pub(super) fn unknown_cluster<'a>(
    cluster: &str,
    problem: &str,
    known: impl IntoIterator<Item = &'a str>,
) -> Failure {
    let known = known.into_iter().filter(|name| !name.is_empty());
    let mut known: Vec<(usize, &str)> =
        known.map(|name| (strsim::osa_distance(cluster, name), name)).collect();
    known.sort_unstable();
    known.dedup();
    let nearest = Vec::from_iter(known.iter().take(SUGGESTIONS).map(|(_, name)| *name)).join(", ");
    let offer = match known.len() {
        0 => "there is no cluster yet".to_owned(),
        1..=SUGGESTIONS => format!("the clusters are {nearest}"),
        all => format!("the nearest of {all} clusters are {nearest}"),
    };
    anyhow::anyhow!("--cluster: {cluster:?} {problem}; {offer}").into()
}
