//! Suggests remedies for a Need that lacks machines.

use bigfleet_proto::v1alpha1::unit_verdict::Reason;
use bigfleet_proto::v1alpha1::{NeedRow, NeedStatus, NoteKind, UnmetReason};

const NO_MATCH: &str =
    "correct the pods' node selector and affinity, or add a matching offering to the provider";
const TOO_LARGE: &str = "lower the pods' requests, or add a larger instance type to the provider";
const IN_USE: &str = "add matching machines or quota at the provider, raise the pods' priority above that of the \
                      workloads that hold them, or scale those down";
const EXHAUSTED: &str =
    "add matching machines or quota at the provider, or let the pods use other types or zones";
const NO_DOMAIN: &str = "make the gang smaller, use a wider topology key, or add machines to one domain \
                         (`bigfleet ctl domains --key`)";
const BLOCKED: &str = "remove what blocks the pods in the cluster; see `kubectl describe pod`";
const POOL_LIMIT: &str = "raise the limit in the CapacityPool, or let the pods use another pool; `bigfleet ctl pools` \
                          shows the limits and their use";
const HELD_UP: &str =
    "see what blocks the shard with `bigfleet ctl status`, and the errors with `bigfleet ctl actions`";

/// Returns one remedy for each cause, or none if no action is needed.
#[must_use]
pub fn for_need(row: &NeedRow) -> Vec<&'static str> {
    let Some(view) = &row.view else { return Vec::new() };
    match row.status() {
        NeedStatus::Unmet | NeedStatus::Waiting => {}
        NeedStatus::Coming => return vec!["wait; a machine that takes too long is shown as stuck"],
        NeedStatus::Pending => {
            return vec!["if the pods stay pending, see the scheduler's Events with `kubectl describe pod`"];
        }
        _ => return Vec::new(),
    }
    if view.note_kind() == NoteKind::PoolLimit {
        return vec![POOL_LIMIT];
    }
    let unserved = view.unit_verdicts.iter().filter(|unit| unit.unserved > 0);
    let mut remedies: Vec<&str> = unserved
        .map(|unit| match unit.reason() {
            Reason::NoMatchingMachine => NO_MATCH,
            Reason::TooLarge => TOO_LARGE,
            Reason::NoDomain => NO_DOMAIN,
            Reason::OutOfCapacity | Reason::TooExpensive | Reason::Unspecified => IN_USE,
        })
        .collect();
    if remedies.is_empty() {
        remedies.extend_from_slice(match view.unmet_reason() {
            UnmetReason::NoMatchingSupply => &[NO_MATCH, TOO_LARGE],
            UnmetReason::PriorityStarved if crate::describe::holds_all_supply(view) => &[EXHAUSTED],
            UnmetReason::PriorityStarved | UnmetReason::PreemptionExhausted => &[IN_USE],
            UnmetReason::TopologyUnsatisfiable => &[NO_DOMAIN],
            UnmetReason::Unspecified => &[],
        });
    }
    if crate::policy::holding_rule(view).is_some() {
        // More machines or a higher priority would not get past the rule.
        remedies.retain(|remedy| ![IN_USE, EXHAUSTED].contains(remedy));
    }
    remedies.sort_unstable();
    remedies.dedup();
    remedies.extend(view.need.as_ref().is_some_and(|need| need.blocked_pods > 0).then_some(BLOCKED));
    // First, because the other causes often follow from it: a withheld offering looks like no supply.
    let obstacle = row.obstacle.as_ref().map(|obstacle| for_obstacle(&obstacle.cause));
    obstacle.or((!view.note.is_empty()).then_some(HELD_UP)).into_iter().chain(remedies).collect()
}

/// The remedy for an obstacle or open breaker, by its stable name.
#[must_use]
pub fn for_obstacle(cause: &str) -> &'static str {
    match cause {
        "paused" => {
            "remove the PAUSE file from the shard's data directory, or restart it without --actuation-paused"
        }
        "dry_run" => "restart the shard without --dry-run",
        "fenced" => "make sure that no other process uses this shard's --id, then restart the shard",
        "provider_down" => {
            "check the provider's process and log, and the shard's --provider-addr; the shard retries by itself"
        }
        "provider_not_used" => {
            "add the provider to the operator's --providers, if its machines can join the cluster"
        }
        "no_session" => "start the cluster's operator, or check its --shard-addr",
        "operator_silent" => "check the operator's log; restart it if it hangs",
        "bootstrap_refused" => "fix the operator's bootstrap template; its error is in the cause",
        "joins_failing" => {
            "fix why hosts do not join (bootstrap template, token, network), then clean up the machines in \
             `bigfleet ctl machines --state Failed`"
        }
        "creates_failing" | "out_of_stock" => {
            "check the offering's stock and quota at the provider and fix any quoted error, or let the pods use \
             other types or zones"
        }
        "stuck" => {
            "look at the machine with `bigfleet ctl explain --machine`; the provider has to finish or fail its operation"
        }
        "silent_cluster_protected" => {
            "reconnect the silent cluster's operator, or set the shard's --preempt-silent-after"
        }
        "quota_exhausted" => {
            "see `bigfleet ctl list-quotas`; raise the shard's slice with set-quota or move-quota"
        }
        "policy_limit" => {
            "lower the cluster's demand, or change the rule in the shard's --policy-file; `bigfleet ctl policy` shows \
             the rules and their usage"
        }
        "records_unconfirmed" => {
            "if the wait does not end by itself, run `bigfleet ctl doctor`, which names the conflict"
        }
        "no_domains" => "give the shard a domain with `bigfleet ctl assign-domain`",
        _ => HELD_UP,
    }
}
