//! Runs reclaim: Reclaim actions for unclaimed Configured machines, and Delete actions for Idle machines
//! whose hold has ended.

use std::cmp::Reverse;
use std::time::Duration;

use bigfleet_types::UnixNanos;
use bigfleet_types::placement::NodeUse;

use super::excess::{AT_ONCE, Excess, goes_at_once};
use super::holds::{self, Holds};
use crate::base::index::Slot;
use crate::fleet::Fleet;
use crate::model::decision::{Action, ActionKind};
use crate::model::policy::Policy;
use crate::model::symbols::Symbols;
use crate::state::{Claims, PreemptionSet};

/// The result of reclaim.
#[derive(Debug, Default)]
pub(crate) struct Releases {
    /// Reclaims by cluster and release order, then Deletes by id.
    pub(crate) actions: Vec<Action>,
    /// The earliest time at which another machine becomes due, if nothing else changes.
    pub(crate) next_deadline: Option<UnixNanos>,
    /// The number of machines examined.
    pub(crate) examined: u64,
}

impl Releases {
    /// Whether a wait has ended. If not, its end is a candidate for `next_deadline`.
    fn is_due(&mut self, since: UnixNanos, wait: Duration, now: UnixNanos) -> bool {
        let is_over = now.since(since) >= wait;
        if !is_over {
            let end = since.after(wait);
            self.next_deadline = Some(self.next_deadline.map_or(end, |earliest| earliest.min(end)));
        }
        is_over
    }
}

/// The parts of the incremental state that say which machines may be released.
#[derive(Clone, Copy)]
pub(crate) struct Candidates<'s> {
    pub(crate) claims: &'s Claims,
    pub(crate) taken: &'s PreemptionSet,
    pub(crate) excess: &'s Excess,
    pub(crate) holds: &'s Holds,
}

/// Finds the excess machines and the Idle machines that are due at `now`.
pub(crate) fn run(
    fleet: &Fleet,
    symbols: &Symbols,
    Candidates { claims, taken, excess, holds }: Candidates<'_>,
    policy: &Policy,
    now: UnixNanos,
) -> Releases {
    let mut releases = Releases::default();
    let (mut reclaims, mut deletes): (Vec<Slot>, Vec<Slot>) = Default::default();
    for (earliest, cluster) in excess.in_order() {
        // Clusters are sorted by their oldest timer, so the scan can stop at the first that is not due. If
        // machines were preempted, that timer may belong to a victim, and the scan goes on until the deadline
        // is certain.
        let is_later = |deadline| deadline <= earliest.after(policy.reclaim_after);
        if earliest != AT_ONCE
            && (taken.is_empty() || releases.next_deadline.is_some_and(is_later))
            && !releases.is_due(earliest, policy.reclaim_after, now)
        {
            break;
        }
        let slots = fleet.membership.excess(cluster);
        releases.examined += slots.len() as u64;
        for slot in slots {
            // A timer that was started at `i64::MIN` reads as not running.
            let since = fleet.excess_since(*slot).unwrap_or(UnixNanos(i64::MIN));
            if fleet.releasable(*slot)
                && !taken.has(*slot)
                && (goes_at_once(fleet, *slot) || releases.is_due(since, policy.reclaim_after, now))
            {
                reclaims.push(*slot);
            }
        }
    }
    for slot in holds.in_order() {
        releases.examined += 1;
        let Some((since, hold)) = holds::hold(fleet, slot, policy) else { continue };
        if claims.has(slot) || taken.has(slot) {
            continue;
        }
        if releases.is_due(since, hold, now) {
            deletes.push(slot);
        } else if since.after(hold) > now {
            // All remaining holds end later.
            break;
        }
    }
    // Release order within a cluster: the least disruptive first, then the most expensive.
    reclaims.sort_by_cached_key(|slot| {
        let cluster = symbols.rank(fleet.owner(*slot).cluster);
        let reclamation = fleet.binding(*slot).map(|binding| binding.reclamation);
        let stage: u8 = match fleet.node_use(*slot) {
            Some(NodeUse::Drained | NodeUse::Failed) => 0,
            Some(NodeUse::Movable) => 2,
            _ => 1,
        };
        (cluster, stage, Reverse(fleet.price(*slot)), reclamation, Reverse(fleet.rank(*slot)))
    });
    deletes.sort_unstable_by_key(|slot| fleet.rank(*slot));
    let released = || reclaims.iter().chain(&deletes);
    debug_assert!(released().all(|slot| !claims.has(*slot)), "no claimed machine is released");
    debug_assert!(released().all(|slot| !taken.has(*slot)), "no preempted or reserved machine is released");
    debug_assert!(released().all(|slot| fleet.releasable(*slot)), "only releasable machines are released");
    let reclaims = reclaims.iter().map(|slot| (ActionKind::Reclaim, *slot, policy.reclaim_grace));
    let deletes = deletes.iter().map(|slot| (ActionKind::Delete, *slot, Duration::ZERO));
    let actions =
        reclaims.chain(deletes).map(|(kind, slot, grace)| action(fleet, symbols, kind, slot, grace));
    releases.actions = actions.collect();
    releases
}

fn action(fleet: &Fleet, symbols: &Symbols, kind: ActionKind, slot: Slot, grace: Duration) -> Action {
    let cluster = fleet.cluster(slot).filter(|_| kind == ActionKind::Reclaim);
    Action {
        kind,
        machine: fleet.ids.id(slot),
        cluster: cluster.map(|cluster| symbols.name(cluster).clone()),
        need: None,
        need_key: None,
        grace,
        preemptor_priority: 0,
    }
}
