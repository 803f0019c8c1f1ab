//! Finds the machine types that an acquisition could have used instead, for its audit record. No decision reads
//! them.

use std::collections::HashMap;
use std::sync::Arc;

use bigfleet_engine::{Action, ActionKind};
use bigfleet_types::placement::NodeReport;
use bigfleet_types::{ClusterId, Machine, MachineId, Need, Resources, is_extended, provider};
use itertools::Itertools as _;

use crate::audit::{ALTERNATIVES, Choice, Offer};
use crate::control::handler::handler;
use crate::control::state::effects::audit_trail::PlannedPods;
use crate::control::state::{BufferedEngine, Context, Demand, Effects, Inventory, Placement, Sessions};

/// How many offerings to ask the engine for, until enough are left. It lists a type once for each zone.
const OFFERINGS_ASKED: [usize; 2] = [16, 128];

handler! {
    /// Lists the cheapest machines that would hold the pods of an action.
    struct AlternativeFinder {
        reads { ctx: Context, inventory: Inventory, engine: BufferedEngine, placement: Placement, demand: Demand, sessions: Sessions }
        writes { effects: Effects }
    }
}

impl AlternativeFinder<'_> {
    /// Call it for an action of the last cycle. `None` unless it acquires a machine.
    pub(crate) fn choice(&mut self, action: &Action) -> Option<Choice> {
        let acquires = matches!(action.kind, ActionKind::Bootstrap | ActionKind::Provision);
        let (key, need) = action.need_key.as_ref().zip(action.need.as_ref()).filter(|_| acquires)?;
        if std::mem::replace(&mut self.effects.audit_trail.cached_cycle, self.ctx.cycle) != self.ctx.cycle {
            self.effects.audit_trail.cheapest = HashMap::new();
            self.effects.audit_trail.planned_pods = self.planned_pods();
        }
        // A row with units has no `min_unit`, and its nodes offer less than the provider declares.
        let planned =
            self.effects.audit_trail.planned_pods.get(&action.machine).map(|pods| pods.largest.clone());
        let report = self.placement.reports.applied.get(&key.cluster).filter(|_| planned.is_some());
        let pod = planned.unwrap_or_else(|| need.min_unit.clone());
        let units = self.demand.pending().get(key).and_then(|row| row.demand.as_ref());
        let overhead = |name: &str| units.map_or(0, |units| units.overhead.get(name));
        let wanted =
            pod.iter().map(|(name, amount)| (name.clone(), amount.saturating_add(overhead(name.as_str()))));
        let is_dedicated = self.inventory.capacity_counts().scope(&key.cluster).is_some();
        let cluster =
            (report.is_some() || is_dedicated || self.ctx.has_named_providers()).then(|| key.cluster.clone());
        let cache_key = (cluster, key.fingerprint, Resources::from_amounts(wanted));
        let cached = self.effects.audit_trail.cheapest.get(&cache_key).cloned();
        let cheapest = cached
            .unwrap_or_else(|| self.cheapest(need, &key.cluster, &cache_key.2, report.map(|one| &**one)));
        self.effects.audit_trail.cheapest.insert(cache_key, cheapest.clone());
        let purpose = self.demand.pending().get(key).map(|row| row.purpose.clone()).unwrap_or_default();
        Some(Choice { pod, cheapest, purpose })
    }

    /// The pods that the last decision planned for each machine.
    fn planned_pods(&self) -> HashMap<MachineId, PlannedPods> {
        let mut planned: HashMap<MachineId, PlannedPods> = HashMap::new();
        for unit in self.engine.last().packings.iter().flat_map(|packing| &packing.units) {
            for placed in &unit.machines {
                let (known, size) =
                    (planned.entry(placed.machine.clone()).or_default(), &unit.unit.resources);
                known.largest = Resources::max(&known.largest, size);
                known.total = known.total.add(&size.scale(i64::try_from(placed.pods).unwrap_or(i64::MAX)));
                known.count += placed.pods;
            }
        }
        planned
    }

    /// One more than is shown: the chosen machine's own type is usually among them.
    fn cheapest(
        &self,
        need: &Need,
        cluster: &ClusterId,
        wanted: &Resources,
        report: Option<&NodeReport>,
    ) -> Arc<[Offer]> {
        let declared =
            wanted.iter().filter(|(name, _)| report.is_none() || !may_be_undeclared(name.as_str()));
        let min_unit = Resources::from_amounts(declared.map(|(name, amount)| (name.clone(), amount)));
        let (sized, mut offers) = (Need { min_unit, ..need.clone() }, Vec::new());
        let providers = self.sessions.providers_of(cluster);
        for asked in OFFERINGS_ASKED {
            let found = self.engine.decided().cheapest_unclaimed(cluster, &sized, asked);
            offers = (found.iter().filter_map(|alternative| self.inventory.machine(&alternative.machine)))
                .filter(|machine| providers.contains(machine.provider()))
                .filter(|machine| report.is_none_or(|report| holds(machine, wanted, report)))
                .unique_by(|machine| {
                    (&machine.instance_type, machine.capacity_type, machine.state, machine.provider())
                })
                .map(|machine| Offer::new(machine, Some(need)))
                .take(ALTERNATIVES + 1)
                .collect();
            if offers.len() > ALTERNATIVES || found.len() < asked {
                break;
            }
        }
        offers.into()
    }
}

/// Every node has these resources, whether or not its provider declares them.
fn may_be_undeclared(resource: &str) -> bool {
    matches!(resource, "pods" | "ephemeral-storage")
}

/// Whether the machine's node would have room for `wanted`, by what the cluster has seen of its type.
fn holds(machine: &Machine, wanted: &Resources, report: &NodeReport) -> bool {
    let seen = provider::reported_type(
        &report.types,
        machine.provider(),
        &machine.instance_type,
        machine.node_class(),
    );
    wanted.iter().all(|(name, amount)| {
        let (name, declared) = (name.as_str(), machine.capacity().get(name.as_str()));
        let (allocatable, taken) = match seen {
            Some(seen) => match seen.allocatable.get(name) {
                0 if is_extended(name) || may_be_undeclared(name) => (declared, seen.overhead.get(name)),
                allocatable => (allocatable, seen.overhead.get(name)),
            },
            None => (declared, report.types.values().map(|seen| seen.reserved.get(name)).min().unwrap_or(0)),
        };
        allocatable - taken >= amount || (allocatable == 0 && may_be_undeclared(name))
    })
}
