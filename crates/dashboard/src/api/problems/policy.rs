//! Findings about the fleet policy.

use super::finding::{Finding, NAMED, Severity, counted, link};
use crate::api::policy::ShardPolicy;
use crate::api::shards::Shard;
use crate::ask::SourceState;

pub(super) fn of_shard(id: &str, policy: &ShardPolicy) -> Vec<Finding> {
    let finding = |severity, title: &str, cause: &str, remedy: &str| {
        Finding::new(severity, format!("Shard {id} {title}"), cause, remedy, link("shard", &[("id", id)]))
    };
    let invalid = policy.error.as_ref().map(|error| {
        let cause = format!("the last valid policy stays in force: {error}");
        finding(Severity::Warning, "has an invalid policy file", &cause, &format!("correct {}", policy.file))
    });
    let unshared = policy.lacks_share.then(|| {
        finding(
            Severity::Critical,
            "has no share of the fleet's limits",
            "it buys no machine",
            &format!("give it a share in {}", policy.file),
        )
    });
    invalid.into_iter().chain(unshared).collect()
}

/// Takes one entry for each shard. `None` stands for a shard that may have seen any cluster.
fn unseen(policies: &[Option<&ShardPolicy>]) -> Option<Finding> {
    let policies: Vec<_> = policies.iter().copied().collect::<Option<_>>()?;
    let (first, others) = policies.split_first()?;
    let is_unseen = |name: &&String| others.iter().all(|policy| policy.unknown_clusters.contains(name));
    let names = Vec::from_iter(first.unknown_clusters.iter().filter(is_unseen).map(String::as_str));
    if names.is_empty() {
        return None;
    }
    let number = |names: usize| i64::try_from(names).unwrap_or(i64::MAX);
    let is_cut = |policy: &&ShardPolicy| policy.unknown_cluster_count > number(policy.unknown_clusters.len());
    let at_least = if policies.iter().any(is_cut) { "at least " } else { "" };
    let (shown, rest) = names.split_at(names.len().min(NAMED as usize));
    Some(Finding::new(
        Severity::Warning,
        format!(
            "The fleet policy names {at_least}{} that no shard has seen",
            counted(number(names.len()), "cluster")
        ),
        format!(
            "no rule takes effect for {}{}",
            shown.join(", "),
            if rest.is_empty() { "" } else { " and others" }
        ),
        "correct the name in the policy file, or start the cluster's operator",
        "clusters".to_owned(),
    ))
}

/// A rule that holds back pods is not listed here, because the finding about those pods names it.
pub(super) fn of_clusters(shards: &[Shard]) -> Option<Finding> {
    let current =
        shards.iter().map(|shard| shard.policy.as_ref().filter(|_| shard.state == SourceState::Live));
    unseen(&Vec::from_iter(current))
}

#[cfg(test)]
mod tests {
    use bigfleet_proto::v1alpha1::PolicyStatus;
    use serde_json::json;

    use super::*;

    fn policy(status: PolicyStatus) -> ShardPolicy {
        ShardPolicy::new(&PolicyStatus { file: "policy.yaml".to_owned(), ..status }).unwrap()
    }

    fn unaware_of(names: &[&str], unknown_cluster_count: i64) -> ShardPolicy {
        let unknown_clusters = names.iter().copied().map(str::to_owned).collect();
        policy(PolicyStatus { unknown_clusters, unknown_cluster_count, ..PolicyStatus::default() })
    }

    #[test]
    fn a_valid_file_or_none_is_no_finding() {
        assert!(ShardPolicy::new(&PolicyStatus::default()).is_none());
        let valid = policy(PolicyStatus::default());
        assert!(of_shard("a", &valid).is_empty());
        assert!(unseen(&[Some(&valid)]).is_none() && unseen(&[None]).is_none() && unseen(&[]).is_none());
    }

    #[test]
    fn an_invalid_file_and_a_missing_share_are_findings() {
        let status =
            PolicyStatus { error: "line 3".to_owned(), lacks_share: true, ..PolicyStatus::default() };
        let found = json!(of_shard("a", &policy(status)));
        assert_eq!(found[0]["cause"], "the last valid policy stays in force: line 3");
        assert_eq!(found[1]["title"], "Shard a has no share of the fleet's limits");
    }

    #[test]
    fn a_name_is_unseen_only_if_every_shard_says_so() {
        let (one, other) = (unaware_of(&["east", "prdo"], 2), unaware_of(&["prdo", "west"], 2));
        let found = json!(unseen(&[Some(&one), Some(&other)]));
        assert_eq!(found["title"], "The fleet policy names 1 cluster that no shard has seen");
        assert_eq!(found["cause"], "no rule takes effect for prdo");
        assert!(unseen(&[Some(&one), None]).is_none());
    }

    #[test]
    fn long_lists_are_cut() {
        let names = ["a", "b", "c", "d", "e", "f", "g"];
        let found = json!(unseen(&[Some(&unaware_of(&names, 200))]));
        assert_eq!(found["title"], "The fleet policy names at least 7 clusters that no shard has seen");
        assert_eq!(found["cause"], "no rule takes effect for a, b, c, d, e and others");
    }
}
