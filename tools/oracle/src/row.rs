//! Merged and folded Needs, machines, and the rules that relate them: matching, ownership and cost.

use std::cmp::Reverse;

use bigfleet_engine::{Facts, Purpose};
use bigfleet_types::{
    ClusterId, Fingerprint, Group, Machine, MachineState, NeedKey, Operator, Precedence, Profile,
    StampedPenalty, is_extended,
};

use crate::amounts::Amounts;

/// A Need of the pass.
#[derive(Debug, Clone)]
pub(crate) struct Row {
    pub(crate) cluster: ClusterId,
    pub(crate) profile: Profile,
    pub(crate) group: Group,
    pub(crate) aggregate: Amounts,
    pub(crate) min_unit: Amounts,
    /// The arrival time in Unix nanoseconds, or 0 if unknown.
    pub(crate) arrival: i64,
    /// The gangs of a folded Need by (arrival, fingerprint, group); empty for any other.
    pub(crate) members: Vec<(i64, Fingerprint, Group)>,
}

impl Row {
    pub(crate) fn key(&self) -> NeedKey {
        NeedKey {
            cluster: self.cluster.clone(),
            fingerprint: self.profile.fingerprint(),
            group: self.group.clone(),
        }
    }

    /// Returns the sort key of priority and both penalty buckets, highest first.
    pub(crate) fn precedence(&self) -> Precedence {
        let profile = &self.profile;
        (Reverse(profile.priority()), Reverse(profile.interruption()), Reverse(profile.reclamation()))
    }

    /// The key of the label whose value all machines of a gang share; `None` for a plain Need. A folded gang is plain.
    pub(crate) fn same_key(&self) -> Option<&str> {
        self.profile.same().map(|requirement| &*requirement.key)
    }

    /// Returns the capacity that a machine contributes: whole gangs for a folded Need, otherwise all of it.
    pub(crate) fn contribution(&self, unit: &Unit<'_>) -> Amounts {
        if self.members.is_empty() {
            return unit.capacity.clone();
        }
        self.min_unit.times(unit.capacity.times_that_fits(&self.min_unit))
    }

    /// Whether the machine meets every requirement of the Need.
    pub(crate) fn matches(&self, unit: &Unit<'_>) -> bool {
        self.profile.requirements().iter().all(|requirement| {
            let value = unit.machine.attribute(&requirement.key);
            let listed = |value: &str| requirement.values.iter().any(|listed| &**listed == value);
            match requirement.operator {
                Operator::In => value.is_some_and(listed),
                Operator::NotIn => !value.is_some_and(listed),
                Operator::Exists => value.is_some(),
                Operator::DoesNotExist => value.is_none(),
                Operator::Same => unit
                    .domain(&requirement.key)
                    .is_some_and(|value| requirement.values.is_empty() || listed(value)),
            }
        })
    }

    /// Returns whether the machine is attributed to this Need or is being created for it.
    pub(crate) fn owns(&self, unit: &Unit<'_>) -> bool {
        if unit.is_bound_to(&self.cluster) {
            return unit.stamp()
                == Some((self.profile.fingerprint().to_string(), self.group.as_str().into()));
        }
        unit.state() == MachineState::Creating && unit.facts.created_for.as_ref() == Some(&self.key())
    }

    /// Counts the machine's extended resources that neither the aggregate nor the minimum unit requests.
    pub(crate) fn unrequested_kinds(&self, unit: &Unit<'_>) -> usize {
        let asked = |name: &str| self.aggregate.get(name) > 0 || self.min_unit.get(name) > 0;
        unit.capacity.iter().filter(|(name, _)| is_extended(name) && !asked(name)).count()
    }

    /// Returns whether the effective cost is infinite, and its finite part in half nano-dollars per hour.
    pub(crate) fn effective_cost(&self, unit: &Unit<'_>) -> (bool, i128) {
        let price = 2 * i128::from(unit.machine.price.nano());
        let probability = i128::from(unit.machine.interruption_probability.nano());
        match self.profile.interruption().half_dollars() {
            Some(halves) => (false, price + probability * i128::from(halves)),
            None => (probability > 0, price),
        }
    }
}

/// A machine that is not withheld.
#[derive(Debug, Clone)]
pub(crate) struct Unit<'w> {
    pub(crate) machine: &'w Machine,
    pub(crate) facts: &'w Facts,
    /// The machine's `allocatable` if set, otherwise its `resources`.
    pub(crate) capacity: Amounts,
}

impl<'w> Unit<'w> {
    pub(crate) fn new(machine: &'w Machine, facts: &'w Facts) -> Self {
        let offered = if machine.allocatable.is_empty() { &machine.resources } else { &machine.allocatable };
        Self { machine, facts, capacity: Amounts::of(offered) }
    }

    pub(crate) fn state(&self) -> MachineState {
        self.machine.state
    }

    pub(crate) fn is_bound_to(&self, cluster: &ClusterId) -> bool {
        matches!(self.state(), MachineState::Configured | MachineState::Configuring)
            && self.machine.cluster.as_ref() == Some(cluster)
    }

    pub(crate) fn is_acquirable(&self) -> bool {
        matches!(self.state(), MachineState::Idle | MachineState::Speculative)
            && self.facts.eligibility.acquirable
    }

    /// Returns the machine's domain for a label key. An empty value is no domain.
    pub(crate) fn domain(&self, key: &str) -> Option<&str> {
        self.machine.attribute(key).filter(|value| !value.is_empty())
    }

    /// Returns the fingerprint and group of the machine's attribution. A missing group counts as empty.
    pub(crate) fn stamp(&self) -> Option<(String, String)> {
        let stamps = &self.machine.attribution;
        let group = stamps.group.as_deref().unwrap_or("");
        stamps.fingerprint.as_deref().map(|fingerprint| (fingerprint.to_owned(), group.to_owned()))
    }

    /// Returns the interruption and reclamation penalties of the machine's attribution.
    pub(crate) fn penalties(&self) -> [StampedPenalty; 2] {
        let stamps = &self.machine.attribution;
        [stamps.interruption, stamps.reclamation]
            .map(|stamp| stamp.unwrap_or(StampedPenalty::Finite(Default::default())))
    }

    /// Returns the Need that preempted this Draining machine, and its priority, if known.
    pub(crate) fn drains_for(&self) -> Option<(&NeedKey, i32)> {
        let Purpose::Preemption(by) = &self.facts.preempted_for else { return None };
        (self.state() == MachineState::Draining).then_some((&by.need, by.priority))
    }

    /// Returns whether the machine is Draining for a purpose that was lost in a restart.
    pub(crate) fn drains_for_somebody(&self) -> bool {
        self.state() == MachineState::Draining && self.facts.preempted_for == Purpose::Unknown
    }
}
