//! Explains one action: its reason and the next best alternatives.

use bigfleet_engine::{Action, ActionExplanation, ActionKind, Alternative, Victim, Why};
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{ClusterId, NeedKey, UnixNanos};

use super::page::{Page, ago, cost, penalty, points};

/// Context that is printed with an action's explanation.
#[derive(Clone, Copy)]
pub(super) struct Notes {
    pub(super) is_deferred: bool,
    /// Whether to name the Need that the action serves, because it is not printed under that Need.
    pub(super) for_other: bool,
    /// Whether the action is part of a packing, in which a single machine has no alternative.
    pub(super) is_packed: bool,
    /// The machine's entry in its cluster's node report.
    pub(super) node_use: Option<NodeUse>,
}

/// Writes a few lines that explain an action.
pub(super) fn write(
    page: &mut Page,
    action: &Action,
    explained: &ActionExplanation,
    now: UnixNanos,
    Notes { is_deferred, for_other, is_packed, node_use }: Notes,
) {
    let (kind, price) = (action.kind, cost(explained.cost));
    let machine = match node_use.filter(|_| matches!(kind, ActionKind::Preempt | ActionKind::Reclaim)) {
        Some(node_use) => format!("{} (reported {})", action.machine, node_use.name()),
        None => action.machine.to_string(),
    };
    match &explained.why {
        Why::Acquired { next } => {
            page.line(2, format_args!("{kind} {machine} at {price}"));
            if !is_packed {
                page.line(3, format_args!("else {}", or_nothing(next.iter().map(alternative))));
            }
        }
        Why::Preempted { victim, next } => {
            let from = owner(victim.cluster.as_ref());
            let by = action
                .need_key
                .as_ref()
                .filter(|_| for_other)
                .map(|key| format!(", for {}", name(key)))
                .unwrap_or_default();
            let grace = action.grace.as_secs();
            page.line(
                2,
                format_args!("{kind} {machine}{from}, {}{by}, {price}, {grace} s to drain", standing(victim)),
            );
            let next = next
                .iter()
                .map(|next| format!("{}{}, {}", next.machine, owner(next.cluster.as_ref()), standing(next)));
            if !is_packed {
                page.line(3, format_args!("else {}", or_nothing(next)));
            }
        }
        Why::Excess { reclamation, since } => {
            let waiting = ago(now, *since);
            let held = if is_deferred { "; held back by the reclaim cap" } else { "" };
            page.line(2, format_args!("{kind} {machine}: no Need claims it, for {waiting} now{held}"));
            let value = penalty(*reclamation);
            page.line(
                3,
                format_args!(
                    "the most expensive are reclaimed first: {price}, then the least valuable: {value}"
                ),
            );
        }
        Why::HoldOver { since, hold } => {
            let (idle, hold) = (ago(now, *since), hold.as_secs());
            page.line(2, format_args!("{kind} {machine}: idle for {idle}, held for {hold} s, {price}"));
        }
    }
}

fn or_nothing(next: impl Iterator<Item = String>) -> String {
    let next: Vec<String> = next.collect();
    if next.is_empty() { "nothing".to_owned() } else { next.join("; ") }
}

fn alternative(next: &Alternative) -> String {
    let verb = match next.kind {
        ActionKind::Bootstrap => "bootstrap",
        _ => "provision",
    };
    format!("{verb} {} at {}", next.machine, cost(next.cost))
}

fn owner(cluster: Option<&ClusterId>) -> String {
    cluster.map(|cluster| format!(" of {cluster}")).unwrap_or_default()
}

fn standing(victim: &Victim) -> String {
    let claim = match &victim.claimed_by {
        Some(key) => format!("claimed by {}", name(key)),
        None if victim.excess => "excess".to_owned(),
        None => "unclaimed".to_owned(),
    };
    format!("priority {}, {claim}, score {}", victim.priority, points(victim.score))
}

/// Formats a Need as `web/86bb71f0...`, followed by its group if it has one.
pub(super) fn name(key: &NeedKey) -> String {
    let group = key.group.as_str();
    let group = if group.is_empty() { String::new() } else { format!(" group {group:?}") };
    format!("{}/{}{group}", key.cluster, key.fingerprint)
}
