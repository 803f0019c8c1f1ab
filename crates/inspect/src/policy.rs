//! Finds what is wrong with the fleet policy of one shard, or of several together.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::{NeedView, PolicyStatus};
use serde::Serialize;

/// How many names a message lists.
const NAMED: usize = 10;

/// What to do about a policy file that sets no limit.
pub const SET_A_LIMIT: &str = "set `fleet.limits` or `defaults.limits`";

/// The rule of the fleet policy that holds the Need back, in words.
pub(crate) fn holding_rule(view: &NeedView) -> Option<&str> {
    view.note_kind().is_policy_rule().then_some(&view.note)
}

/// Something that an administrator should correct.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// The shard cannot work as configured. Otherwise the finding is a warning.
    pub is_failure: bool,
    /// What is wrong, and what to do.
    pub message: String,
}

impl Finding {
    fn warning(message: String) -> Self {
        Self { is_failure: false, message }
    }

    fn failure(message: String) -> Self {
        Self { is_failure: true, message }
    }
}

/// The start of a file's hash, which is enough to tell two files apart.
#[must_use]
pub fn short_hash(status: &PolicyStatus) -> &str {
    status.sha256.get(..12).unwrap_or(&status.sha256)
}

/// The findings that do not depend on other shards.
#[must_use]
pub fn of_shard(status: &PolicyStatus) -> Vec<Finding> {
    let PolicyStatus { file, error, .. } = status;
    let invalid = (!error.is_empty()).then(|| {
        Finding::failure(format!(
            "{error}; the last valid policy stays in force, but the shard cannot restart until the file is corrected"
        ))
    });
    let unshared = status.lacks_share.then(|| {
        Finding::failure(format!(
            "the shard has no share of the fleet's limits, so it buys nothing; add it to `fleet.shares` in {file}"
        ))
    });
    [invalid, unshared, unlimited(status)].into_iter().flatten().collect()
}

/// Warns of the clusters that nothing limits. A shard that is older, or has no cluster yet, only knows about its policy.
fn unlimited(status: &PolicyStatus) -> Option<Finding> {
    if status.is_limited || (status.unlimited_cluster_count == 0 && status.limited_cluster_count > 0) {
        return None;
    }
    let remedy = match status.file.as_str() {
        "" => "give the shard a --policy-file (in the charts, shard.policy)".to_owned(),
        file => format!("{SET_A_LIMIT} in {file}"),
    };
    let shown = status.unlimited_clusters.iter().take(NAMED).map(String::as_str);
    let names = Vec::from_iter(shown).join(", ");
    let more = match usize::try_from(status.unlimited_cluster_count).unwrap_or(0).saturating_sub(NAMED) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    let clusters = match status.unlimited_cluster_count {
        0 => {
            return Some(Finding::warning(format!(
                "no limit, so one cluster can take every machine; {remedy}"
            )));
        }
        1 => "cluster",
        _ => "clusters",
    };
    Some(Finding::warning(format!(
        "no limit on {clusters} {names}{more}, so a mistyped replica count can take every machine; set `spec.limits` in \
         every CapacityPool there, or {remedy}"
    )))
}

/// Warns if the shards, each with its id, do not all obey the same file.
#[must_use]
pub fn differing_files(shards: &[(&str, &PolicyStatus)]) -> Option<Finding> {
    let mut by_hash = BTreeMap::<&str, Vec<&str>>::new();
    for (id, status) in shards {
        by_hash.entry(short_hash(status)).or_default().push(id);
    }
    let group = |(hash, ids): (&&str, &Vec<&str>)| {
        format!("{} on {}", if hash.is_empty() { "none" } else { hash }, listed(ids))
    };
    (by_hash.len() > 1).then(|| {
        let groups = Vec::from_iter(by_hash.iter().map(group)).join("; ");
        Finding::warning(format!("the shards have different policies ({groups}); give all the same file"))
    })
}

/// The clusters that the file names and that none of these shards has seen. A shard sends only the start of a
/// long list, so names can be missing.
#[must_use]
pub fn unseen_clusters<'a>(shards: &[(&str, &'a PolicyStatus)]) -> Vec<&'a str> {
    let Some(((_, first), others)) = shards.split_first() else { return Vec::new() };
    let is_unseen = |name: &&String| others.iter().all(|(_, other)| other.unknown_clusters.contains(name));
    first.unknown_clusters.iter().filter(is_unseen).map(String::as_str).collect()
}

/// Warns of [`unseen_clusters`]. `is_whole_fleet` says that there is no other shard.
#[must_use]
pub fn misspelt_clusters(shards: &[(&str, &PolicyStatus)], is_whole_fleet: bool) -> Option<Finding> {
    let names = unseen_clusters(shards);
    let is_cut = |(_, status): &(&str, &PolicyStatus)| {
        usize::try_from(status.unknown_cluster_count).is_ok_and(|all| all > status.unknown_clusters.len())
    };
    let more = if shards.iter().any(is_cut) { " (not all names were checked)" } else { "" };
    let (who, otherwise) = match is_whole_fleet {
        true => ("no shard has", ""),
        false => ("this shard has not", "; if there are other shards, give --coordinator to ask all"),
    };
    (!names.is_empty()).then(|| {
        Finding::warning(format!(
            "the policy names clusters that {who} seen: {}{more}; correct the names, or start their operators{otherwise}",
            listed(&names)
        ))
    })
}

fn listed(names: &[&str]) -> String {
    match names.split_at_checked(NAMED) {
        Some((shown, rest @ [_, ..])) => format!("{} and {} more", shown.join(", "), rest.len()),
        _ => names.join(", "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(sha256: &str, unknown: &[&str]) -> PolicyStatus {
        PolicyStatus {
            file: "policy.yaml".to_owned(),
            sha256: sha256.to_owned(),
            is_limited: true,
            unknown_clusters: unknown.iter().copied().map(str::to_owned).collect(),
            unknown_cluster_count: unknown.len().try_into().unwrap(),
            ..PolicyStatus::default()
        }
    }

    #[test]
    fn only_an_invalid_file_and_a_missing_share_are_failures() {
        let failures = |status| Vec::from_iter(of_shard(&status).iter().map(|finding| finding.is_failure));
        assert!(failures(status("aa", &[])).is_empty());
        assert_eq!(failures(PolicyStatus::default()), [false]);
        let broken = PolicyStatus { error: "line 3".to_owned(), lacks_share: true, ..status("aa", &[]) };
        assert_eq!(failures(broken), [true, true]);
    }

    #[test]
    fn without_a_policy_only_the_clusters_that_nothing_else_limits_are_named() {
        let limited = PolicyStatus { limited_cluster_count: 2, ..PolicyStatus::default() };
        assert_eq!(of_shard(&limited), []);
        let unlimited_clusters = vec!["prod".to_owned()];
        let found = of_shard(&PolicyStatus { unlimited_clusters, unlimited_cluster_count: 1, ..limited });
        assert!(
            !found[0].is_failure && found[0].message.starts_with("no limit on cluster prod, so"),
            "{found:?}"
        );
    }

    #[test]
    fn a_cluster_is_unseen_only_if_every_shard_says_so() {
        let (a, b) = (status("aa", &["prdo", "west"]), status("aa", &["east", "prdo"]));
        assert_eq!(unseen_clusters(&[("a", &a), ("b", &b)]), ["prdo"]);
        assert_eq!(misspelt_clusters(&[("a", &a), ("b", &status("aa", &[]))], true), None);
        let cut = PolicyStatus { unknown_cluster_count: 500, ..a };
        let message = misspelt_clusters(&[("a", &cut)], true).unwrap().message;
        assert!(message.contains("prdo, west (not all names were checked)"), "{message}");
    }

    #[test]
    fn a_shard_without_a_file_differs_from_those_with_one() {
        let (same, none) = (status("aa", &[]), PolicyStatus::default());
        assert_eq!(differing_files(&[("a", &same), ("b", &same)]), None);
        let message = differing_files(&[("a", &same), ("b", &none), ("c", &same)]).unwrap().message;
        assert!(message.contains("(none on b; aa on a, c)"), "{message}");
    }
}
