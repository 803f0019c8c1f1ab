//! Says why an action was decided. The audit log, `ctl` and the dashboard only print this.

use bigfleet_engine::{Action, ActionKind};
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{Machine, MachineState, Need, UnixNanos, duration};

use crate::audit::{Choice, cost_in_dollars, effective_cost};
use crate::control::handler::handler;
use crate::control::state::inventory::record::Record;
use crate::control::state::{
    Context, CycleResults, Effects, Inventory, Placement, Providers, Restrictions, Sessions,
};

handler! {
    /// Words the reason for an action.
    struct ActionExplainer {
        reads {
            ctx: Context,
            inventory: Inventory,
            placement: Placement,
            providers: Providers,
            restrictions: Restrictions,
            results: CycleResults,
            sessions: Sessions,
            effects: Effects,
        }
    }
}

fn offering(machine: &Machine) -> String {
    format!("{} ({}) at ${} an hour", machine.instance_type, machine.capacity_type, machine.price.dollars())
}

impl ActionExplainer<'_> {
    /// Call it before the machine changes, and after `AlternativeFinder::choice`.
    pub(crate) fn why(&self, now: UnixNanos, action: &Action, choice: Option<&Choice>) -> String {
        let Some(record) = self.inventory.get(&action.machine) else { return String::new() };
        match (action.kind, choice.zip(action.need.as_deref())) {
            (ActionKind::Preempt, _) if action.preemptor_priority == i32::MAX => {
                "its pods give way to a cluster that is below its floor".to_owned()
            }
            (ActionKind::Preempt, _) => {
                let cluster = action.need_key.as_ref().map(|key| format!(" in cluster {}", key.cluster));
                format!(
                    "its pods give way to priority {}{}",
                    action.preemptor_priority,
                    cluster.unwrap_or_default()
                )
            }
            (ActionKind::Reclaim, _) => self.why_reclaimed(record),
            (ActionKind::Delete, _) => self.why_deleted(record),
            (_, Some((choice, need))) => {
                let unavailable = self.unavailable(now, action, need, &record.machine);
                Vec::from_iter([self.why_chosen(now, record, need, choice)].into_iter().chain(unavailable))
                    .join("; ")
            }
            (_, None) => String::new(),
        }
    }

    fn why_reclaimed(&self, record: &Record) -> String {
        let (machine, reports) = (&record.machine, &self.placement.reports);
        let Some(cluster) = &machine.cluster else { return "its host cannot be used".to_owned() };
        match (reports.node_use(cluster, &machine.id), reports.reason(cluster, &machine.id)) {
            (Some(NodeUse::Failed), Some(reason)) => format!("its node failed: {reason}"),
            (Some(NodeUse::Busy), _) | (None, _) => "its cluster's demand no longer needs it".to_owned(),
            (_, Some(reason)) => reason.to_string(),
            (Some(NodeUse::Failed), None) => "its node failed".to_owned(),
            (Some(NodeUse::Movable), None) => "its pods have room on other nodes".to_owned(),
            (Some(_), None) => "its node has no pods".to_owned(),
        }
    }

    fn why_deleted(&self, record: &Record) -> String {
        match self.ctx.idle_hold(record).filter(|hold| !hold.is_zero()) {
            _ if record.extra().node_failed => "its node failed".to_owned(),
            Some(hold) => format!("no cluster has needed it for {}", duration::print(hold)),
            None => "it has left its cluster, and its host is not kept for reuse".to_owned(),
        }
    }

    fn why_chosen(&self, now: UnixNanos, record: &Record, need: &Need, choice: &Choice) -> String {
        let machine = &*record.machine;
        if machine.state == MachineState::Idle {
            return "it is running, and idle machines are used before any is bought".to_owned();
        }
        let mut uses = self.results.pricing.iter().flat_map(|pricing| pricing.coverage.uses());
        let covering = uses.find(|one| {
            let is_usable = !one.commitment.has_expired(now) && !one.check.is_implausible();
            is_usable && one.used < one.commitment.amount && one.commitment.applies_to(machine)
        });
        if let Some(covering) = covering {
            return format!(
                "the {} {} has room for it, and is paid for anyway",
                covering.commitment.noun(),
                covering.commitment.name
            );
        }
        let others = choice.cheapest.iter().filter_map(|offer| self.inventory.machine(&offer.machine));
        let is_other = |other: &&Machine| {
            (&other.instance_type, other.capacity_type) != (&machine.instance_type, machine.capacity_type)
        };
        let others = Vec::from_iter(others.filter(is_other));
        let cost = |machine: &Machine| cost_in_dollars(effective_cost(machine, need));
        match others.first() {
            None => "no other free machine holds its pods".to_owned(),
            Some(next) if cost(next) < cost(machine) => {
                self.why_not(next, machine, cost(machine) / cost(next))
            }
            Some(_) if others.iter().any(|other| other.price < machine.price) => {
                "it is the cheapest that holds its pods, once the risk of an interruption is counted"
                    .to_owned()
            }
            Some(next) => format!("it is the cheapest that holds its pods, before {}", offering(next)),
        }
    }

    /// Why a machine was chosen that costs `ratio` times as much as another.
    fn why_not(&self, cheaper: &Machine, chosen: &Machine, ratio: f64) -> String {
        let planned = self.effects.audit_trail.planned_pods.get(&chosen.id);
        let needed = planned.and_then(|pods| {
            let sizes =
                pods.total.iter().map(|(name, amount)| (amount, cheaper.capacity().get(name.as_str())));
            let needed = sizes.filter_map(|(amount, each)| (amount - 1).checked_div(each)).max()? + 1;
            (needed as f64 >= ratio).then_some((pods.count, needed))
        });
        match needed {
            Some((pods, needed)) => {
                format!("its {pods} pods would need at least {needed} of {}", offering(cheaper))
            }
            None => format!(
                "{} costs less for one machine; this one is part of the cheapest set that was found for all pods of its Need, within their constraints",
                offering(cheaper)
            ),
        }
    }

    /// What could not be chosen.
    fn unavailable(&self, now: UnixNanos, action: &Action, need: &Need, chosen: &Machine) -> Vec<String> {
        let Some(cluster) = action.cluster.as_ref().filter(|_| chosen.state != MachineState::Idle) else {
            return Vec::new();
        };
        let usable = self.sessions.providers_of(cluster);
        let others = self
            .providers
            .all
            .iter()
            .filter(|one| &*one.name != chosen.provider() && usable.contains(&*one.name));
        let problems = others.filter_map(|one| {
            Some(format!(
                "provider {} was not used, because {}",
                one.name,
                one.problem(self.ctx, now)?.message
            ))
        });
        let withheld = Some(self.restrictions.avoidance.unavailable(cluster, &need.profile))
            .filter(|text| !text.is_empty());
        problems.chain(withheld).collect()
    }
}
