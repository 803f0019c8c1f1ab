//! Prepares a decision for printing: numbers the actions, applies the reclaim cap and sorts them.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_engine::fleet_policy::Restraint;
use bigfleet_engine::{Decisions, Packing, Shared, Shortfall, Verdicts};
use bigfleet_types::{ClusterId, MachineId, MachineState, NeedKey};

use crate::cap::Allowance;
use crate::model::Input;

/// An action with its position in emission order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Action {
    /// The position, counted from 0 before the reclaim cap is applied.
    pub seq: u64,
    /// The engine's action.
    pub decided: bigfleet_engine::Action,
}

impl std::ops::Deref for Action {
    type Target = bigfleet_engine::Action;
    fn deref(&self) -> &Self::Target {
        &self.decided
    }
}

/// The content of a `bigfleet.decision/v1` file.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Report {
    /// The actions to execute, sorted by kind and machine.
    pub actions: Vec<Action>,
    /// The Reclaims that the cap deferred, sorted by machine.
    pub deferred: Vec<Action>,
    /// One verdict per Need, in precedence order.
    pub needs: Verdicts,
    /// The demand that no phase could meet, in the order of [`Decisions::shortfalls`].
    pub shortfalls: Shared<Shortfall>,
    /// The plan for every row that has units, sorted by key.
    pub packings: Arc<[Packing]>,
    /// For each Need that the fleet policy left unmet, the rule that did.
    pub restraints: Arc<BTreeMap<NeedKey, Restraint>>,
    /// Every machine that some Need claims, sorted.
    pub claimed_machine_ids: Vec<MachineId>,
}

impl Report {
    /// Builds the report for `decisions`. `input` provides the reclaim cap and the cluster sizes, and
    /// `claimed` is the sorted list of machines that Needs claim.
    #[must_use]
    pub fn new(input: &Input, decisions: Decisions, claimed: Vec<MachineId>) -> Self {
        let numbered = (0..)
            .zip(decisions.actions.iter().cloned())
            .map(|(seq, decided)| Action { seq, decided })
            .collect();
        let (mut actions, mut deferred) = apply_cap(input, numbered);
        for list in [&mut actions, &mut deferred] {
            list.sort_by(|a, b| (a.kind.name(), &a.machine).cmp(&(b.kind.name(), &b.machine)));
        }
        Self {
            actions,
            deferred,
            needs: decisions.verdicts,
            shortfalls: decisions.shortfalls,
            packings: decisions.packings,
            restraints: decisions.restraints,
            claimed_machine_ids: claimed,
        }
    }
}

/// Splits actions, given in emission order, into the allowed ones and the deferred Reclaims.
fn apply_cap(input: &Input, actions: Vec<Action>) -> (Vec<Action>, Vec<Action>) {
    let mut allowance = Allowance::new(input.reclaim_cap, || {
        let mut configured: BTreeMap<ClusterId, u64> = BTreeMap::new();
        for (machine, _) in &input.fleet {
            if let (MachineState::Configured, Some(cluster)) = (machine.state, &machine.cluster) {
                *configured.entry(cluster.clone()).or_default() += 1;
            }
        }
        configured
    });
    actions.into_iter().partition(|action| allowance.lets(action.kind, action.cluster.as_ref()))
}
