//! Scans the inventory in slices, by id, and explains why each machine is kept or withheld.

use std::ops::ControlFlow;
use std::sync::Arc;

use bigfleet_engine::Standing;
use bigfleet_proto::v1alpha1::Disposition;
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{ClusterId, Machine, MachineId, MachineState, NanoDollars, Need, NeedKey, UnixNanos};

use crate::control::handler::handler;
use crate::control::state::inventory::record::Record;
use crate::control::state::{BufferedEngine, Context, CycleResults, Inventory, Ownership, Placement};

/// The cost limit of one slice. Skipping one machine by its state costs 1.
const SLICE_BUDGET: usize = 65_536;
/// The cost of reading one machine's record.
const VISIT_COST: usize = 32;
/// A scan cannot resume inside a cluster's index, so clusters above this size are found by scanning all
/// machines.
const INDEXED_CLUSTER: usize = 16_384;

/// Filters that a scan applies without reading records.
#[derive(Debug, Clone, Default)]
pub(crate) struct Scope {
    pub(crate) machine: Option<MachineId>,
    pub(crate) cluster: Option<ClusterId>,
    /// Empty: every state.
    pub(crate) states: Vec<MachineState>,
}

impl Scope {
    fn has_state(&self, state: MachineState) -> bool {
        self.states.is_empty() || self.states.contains(&state)
    }

    fn contains(&self, machine: &Machine) -> bool {
        self.has_state(machine.state) && (self.cluster.is_none() || self.cluster == machine.cluster)
    }
}

/// Why a machine is kept, withheld or about to go.
#[derive(Debug, Clone)]
pub(crate) struct MachineStanding {
    pub(crate) since: UnixNanos,
    pub(crate) disposition: Disposition,
    /// When the disposition ends, if that is scheduled.
    pub(crate) until: Option<UnixNanos>,
    /// The Need that claims it, or for which it is being acquired.
    pub(crate) need: Option<(NeedKey, Arc<Need>)>,
    pub(crate) node_use: Option<NodeUse>,
    /// Why the operator keeps the node, or why it failed.
    pub(crate) node_reason: Option<Arc<str>>,
    pub(crate) pool: Option<Arc<str>>,
    /// It is Creating, and the provider has not accepted that yet.
    pub(crate) unaccepted: bool,
    /// Why it may not be acquired, or may not leave its cluster.
    pub(crate) denial: Option<String>,
}

/// One machine of a scan.
pub(crate) struct Scanned<'a> {
    scanner: &'a MachineScanner<'a>,
    record: &'a Record,
    now: UnixNanos,
}

impl Scanned<'_> {
    pub(crate) fn machine(&self) -> &Machine {
        &self.record.machine
    }

    /// What is paid for it in an hour, in nano-dollars. `None` if it is not billed.
    pub(crate) fn billed(&self) -> Option<i64> {
        super::commitments::billed(self.scanner.results.pricing.as_deref(), self.record)
            .map(NanoDollars::nano)
    }

    pub(crate) fn standing(&self) -> MachineStanding {
        let (scanner, record, machine) = (self.scanner, self.record, self.machine());
        let standing = scanner.engine.decided().standing(&machine.id);
        let node_use = machine
            .cluster
            .as_ref()
            .and_then(|cluster| scanner.placement.reports.node_use(cluster, &machine.id));
        let (disposition, until) = match (machine.state, &standing) {
            (MachineState::Failed, _) => (Disposition::Failed, None),
            (state, _) if state.is_transitional() && record.extra().stuck => (Disposition::Stuck, None),
            (state, _) if state.is_transitional() => (Disposition::InTransition, None),
            (_, None) => (Disposition::Unspecified, None),
            (MachineState::Configured, Some(standing)) => self.of_configured(standing, node_use),
            (_, Some(standing)) => self.of_free(standing),
        };
        let action = record.in_flight.as_ref().and_then(|in_flight| Some(&in_flight.work.as_ref()?.action));
        let acquired_for = || action.and_then(|action| action.need_key.clone().zip(action.need.clone()));
        let claimed_by = standing.and_then(|standing| standing.claimed_by);
        let need = claimed_by.or_else(acquired_for).filter(|_| machine.state != MachineState::Failed);
        let reporter = machine.cluster.as_ref().filter(|_| node_use.is_some());
        let node_reason = reporter.and_then(|of| scanner.placement.reports.reason(of, &machine.id)).cloned();
        MachineStanding {
            since: record.state_since,
            disposition,
            until,
            need,
            node_use,
            node_reason,
            pool: scanner.placement.reports.pool(machine),
            unaccepted: record.extra().unaccepted,
            denial: scanner.ownership.evidence.denial(record).map(|denial| denial.to_string()),
        }
    }

    fn of_configured(
        &self,
        standing: &Standing,
        node_use: Option<NodeUse>,
    ) -> (Disposition, Option<UnixNanos>) {
        let (scanner, machine) = (self.scanner, self.machine());
        let Some(cluster) = &machine.cluster else { return (Disposition::Unspecified, None) };
        if scanner.placement.proposals.is_open(cluster, &machine.id) {
            (Disposition::Reclaiming, None)
        } else if standing.claimed_by.is_some() {
            (Disposition::Claimed, None)
        } else if !scanner.engine.decided().has_reported(cluster) {
            (Disposition::Protected, None)
        } else if node_use == Some(NodeUse::Busy) {
            (Disposition::Busy, None)
        } else if self.record.is_cooling_down(self.now) {
            (Disposition::CoolingDown, self.record.extra().cooldown_until)
        } else if standing.taken {
            (Disposition::Chosen, None)
        } else if !standing.eligibility.releasable {
            (Disposition::Withheld, None)
        } else if let Some(since) = standing.excess_since {
            (Disposition::Excess, Some(since.after(scanner.ctx.config.policy.reclaim_after)))
        } else {
            (Disposition::Unspecified, None)
        }
    }

    /// For an Idle or Speculative machine.
    fn of_free(&self, standing: &Standing) -> (Disposition, Option<UnixNanos>) {
        let (record, machine) = (self.record, self.machine());
        let hold = self.scanner.ctx.idle_hold(record);
        let hold = hold.filter(|_| machine.state == MachineState::Idle && standing.eligibility.releasable);
        if record.is_cooling_down(self.now) {
            (Disposition::CoolingDown, record.extra().cooldown_until)
        } else if record.extra().node_failed {
            (Disposition::NodeFailed, None)
        } else if standing.claimed_by.is_some() || standing.taken {
            (Disposition::Chosen, None)
        } else if !standing.eligibility.acquirable {
            (Disposition::Withheld, None)
        } else if let Some(hold) = hold {
            (Disposition::Held, Some(record.state_since.after(hold)))
        } else {
            (Disposition::Available, None)
        }
    }
}

handler! {
    /// Reads machines for inspection.
    struct MachineScanner {
        reads { ctx: Context, inventory: Inventory, engine: BufferedEngine, ownership: Ownership, placement: Placement, results: CycleResults }
    }
}

impl MachineScanner<'_> {
    /// Visits the next slice of the machines in `scope` whose ids sort after `after`. Returns the id to
    /// continue after, or `None` when there are no more or `visit` breaks.
    pub(crate) fn scan_machines(
        &self,
        now: UnixNanos,
        scope: &Scope,
        after: &str,
        mut visit: impl FnMut(&Scanned<'_>) -> ControlFlow<()>,
    ) -> Option<String> {
        let is_empty = |state: &MachineState| self.inventory.gauges().in_state(*state) == 0;
        if !scope.states.is_empty() && scope.states.iter().all(is_empty) {
            return None;
        }
        let mut budget = SLICE_BUDGET;
        for (id, may_match) in self.scan_candidates(scope, after) {
            if may_match
                && let Some(record) = self.inventory.get(&MachineId::trusted(id))
                && scope.contains(&record.machine)
                && visit(&Scanned { scanner: self, record, now }).is_break()
            {
                return None;
            }
            budget = budget.saturating_sub(if may_match { VISIT_COST } else { 1 });
            if budget == 0 {
                return Some(id.to_owned());
            }
        }
        None
    }

    /// Candidate ids in order, each with whether its record may match.
    fn scan_candidates<'a>(
        &'a self,
        scope: &'a Scope,
        after: &'a str,
    ) -> Box<dyn Iterator<Item = (&'a str, bool)> + 'a> {
        let later = move |id: &'a MachineId| (id.as_str() > after).then_some((id.as_str(), true));
        match (&scope.machine, &scope.cluster) {
            (Some(id), _) => Box::new(later(id).into_iter()),
            (_, Some(cluster)) if self.inventory.configured(cluster) <= INDEXED_CLUSTER => {
                Box::new(self.inventory.of(cluster).filter_map(later))
            }
            _ => Box::new(
                self.engine.decided().machines_after(after).map(|(id, state)| (id, scope.has_state(state))),
            ),
        }
    }
}
