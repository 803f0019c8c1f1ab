//! Parses names given on the command line. The error for an unknown name suggests valid ones.

pub(super) use bigfleet_inspect::names::{disposition, need_status, of_enum};
use clap::ArgMatches;

use crate::outcome::Failure;

const SUGGESTIONS: usize = 5;

/// The values of a comma-separated flag, in any case, each once; empty when the flag is not given.
pub(super) fn choices<T: Clone + PartialEq>(
    matches: &ArgMatches,
    flag: &str,
    known: impl IntoIterator<Item = T>,
    name: impl Fn(T) -> String,
) -> Result<Vec<T>, Failure> {
    let list = matches.get_one::<String>(flag).map(String::as_str);
    bigfleet_inspect::names::choices(list, known, name)
        .map_err(|problem| Failure::Usage(format!("--{flag}: {problem}")))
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

/// Builds the error for an unknown cluster, with similar names. `problem` describes where it was not found.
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
