//! Excess timers: since when each Configured machine has been unclaimed.

use std::collections::BTreeSet;

use bigfleet_types::placement::NodeUse;
use bigfleet_types::{MachineState, UnixNanos};

use crate::base::index::{ClusterIx, Slot};
use crate::fleet::Fleet;
use crate::state::{Claims, Unclaimed};

/// Sorts a cluster first if one of its machines is reclaimed without delay.
pub(super) const AT_ONCE: UnixNanos = UnixNanos(i64::MIN);

/// Whether an excess machine is reclaimed without delay.
pub(super) fn goes_at_once(fleet: &Fleet, slot: Slot) -> bool {
    fleet.usage(slot).is_some_and(|usage| match usage.node_use {
        NodeUse::Drained | NodeUse::Failed => true,
        NodeUse::Empty | NodeUse::Movable => usage.has_waited,
        _ => false,
    })
}

/// Indexes clusters by the oldest timer among their releasable excess machines. A cluster's entry is
/// recomputed whenever it is walked.
#[derive(Debug, Default)]
pub(crate) struct Excess {
    by_cluster: Vec<Option<UnixNanos>>,
    in_order: BTreeSet<(UnixNanos, ClusterIx)>,
}

impl Excess {
    /// In the walked clusters, starts the timers of unclaimed machines and stops all others. A cluster that
    /// has not `reported` has no excess. Returns the number of machines examined.
    pub(crate) fn update(
        &mut self,
        fleet: &mut Fleet,
        claims: &Claims,
        Unclaimed { clusters, slots }: &Unclaimed,
        reported: &[bool],
        now: UnixNanos,
    ) -> u64 {
        self.by_cluster.resize(reported.len(), None);
        let (mut examined, mut excess) = (0, Vec::new());
        for (cluster, range) in clusters {
            let has_reported = reported[cluster.at()];
            let unclaimed = if has_reported { &slots[range.clone()] } else { &[] };
            examined += unclaimed.len() as u64;
            excess.clear();
            excess.extend(unclaimed.iter().filter(|slot| fleet.state(**slot) == MachineState::Configured));
            fleet.set_excess(*cluster, &excess, |slot| !has_reported || claims.has(slot));
            let waits = |slot: &Slot| {
                let since = fleet.start_excess(*slot, now);
                let since = if goes_at_once(fleet, *slot) { AT_ONCE } else { since };
                fleet.releasable(*slot).then_some(since)
            };
            self.set(*cluster, excess.iter().filter_map(waits).min());
        }
        examined
    }

    fn set(&mut self, cluster: ClusterIx, earliest: Option<UnixNanos>) {
        let before = std::mem::replace(&mut self.by_cluster[cluster.at()], earliest);
        if before != earliest {
            if let Some(before) = before {
                self.in_order.remove(&(before, cluster));
            }
            self.in_order.extend(earliest.map(|earliest| (earliest, cluster)));
        }
    }

    /// The clusters with a releasable excess machine, the oldest timer first.
    pub(super) fn in_order(&self) -> impl Iterator<Item = (UnixNanos, ClusterIx)> {
        self.in_order.iter().copied()
    }
}
