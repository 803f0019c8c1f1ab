//! What the removal of each host saves, given the commitments.
//!
//! Each host is priced as if those that are leaving before it had gone. Otherwise two clusters would both see the last
//! uncovered part, and both replace a node to save it.

use std::sync::Arc;

use bigfleet_types::UnixNanos;
use bigfleet_types::placement::NodeUse;

use crate::base::hash::Map;
use crate::base::index::{ClassIx, ClusterIx, Slot};
use crate::demand::Demand;
use crate::fleet::Fleet;
use crate::model::commitments::Coverage;
use crate::model::list_prices::check_prices;
use crate::model::symbols::Symbols;

/// Parts of list prices.
#[derive(Debug, Default)]
pub(crate) struct Savings {
    leaving: Map<Slot, f64>,
    staying: Map<ClassIx, f64>,
}

/// The coverage of all hosts; `None` without commitments.
pub(crate) fn coverage(fleet: &Fleet, symbols: &Symbols, now: UnixNanos) -> Option<Coverage> {
    let hosts = fleet.classes.iter().filter_map(|class| class.consumption());
    let populated = fleet.classes.iter().filter(|class| class.is_populated());
    let kinds = populated.filter_map(|class| Some((class.price, class.traits.consumption.as_ref()?)));
    let all = &symbols.commitments;
    (!all.is_empty()).then(|| Coverage::new(all, check_prices(all, kinds), now, hosts))
}

impl Savings {
    /// Takes time in proportion to the clusters' machines and rows.
    pub(crate) fn new(fleet: &Fleet, demand: &Demand, symbols: &Symbols, now: UnixNanos) -> Self {
        let consumption = |slot: Slot| fleet.classes.get(fleet.class(slot)).traits.consumption.as_ref();
        // Idle and draining hosts are in no cluster, and will be deleted unless one takes them.
        let members = (0..symbols.cluster_count()).flat_map(|at| fleet.membership.of(ClusterIx::new(at)));
        let hosts = Vec::from_iter(members.filter_map(|one| Some((one.slot, consumption(one.slot)?))));
        // Implausible commitments count here, or a mistyped edit would move the pods off hosts that are really covered.
        let counted = hosts.iter().map(|(_, one)| (*one, 1));
        let mut coverage = Coverage::new(&symbols.commitments, Arc::default(), now, counted);

        let is_offered = |slot: &Slot| fleet.node_use(*slot).is_some_and(|usage| usage != NodeUse::Busy);
        let mut offered = Vec::from_iter(hosts.iter().map(|(slot, _)| *slot).filter(is_offered));
        // A node whose drain may still be avoided goes last.
        offered.sort_unstable_by_key(|slot| {
            (fleet.node_use(*slot) == Some(NodeUse::Movable), fleet.rank(*slot))
        });
        let mut replaced = Vec::new();
        for row in demand.rows() {
            let slots = fleet.replaced_by(row.cluster, row.replaces());
            replaced.extend(slots.map(|slot| (row.arrival, fleet.rank(slot), slot)));
        }
        replaced.sort_unstable();

        let mut savings = Self::default();
        for slot in offered.into_iter().chain(replaced.into_iter().map(|(.., slot)| slot)) {
            if let Some(host) = consumption(slot).filter(|_| !savings.leaving.contains_key(&slot)) {
                coverage.count(host, -1);
                savings.leaving.insert(slot, coverage.of_next(host));
            }
        }
        for (slot, host) in hosts.into_iter().filter(|(slot, _)| !savings.leaving.contains_key(slot)) {
            savings.staying.entry(fleet.class(slot)).or_insert_with(|| coverage.of_last(host));
        }
        savings
    }

    /// The part of its list price that the removal of a cluster's host saves.
    pub(crate) fn of(&self, fleet: &Fleet, slot: Slot) -> f64 {
        self.leaving.get(&slot).or_else(|| self.staying.get(&fleet.class(slot))).copied().unwrap_or(1.0)
    }
}
