//! What the fleet's commitments and its cost for each node make of list prices, and whether its policy has frozen disruption.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::{CoveredMachine, PriceAdjustments};
use bigfleet_types::{CapacityType, NanoDollars, UnixNanos};

/// How one machine's prices differ from its list price.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Adjustment {
    marginal: f64,
    billed: f64,
    /// Its part of a reservation, for a machine without a list price.
    reservation: NanoDollars,
    node_cost: NanoDollars,
}

impl Default for Adjustment {
    fn default() -> Self {
        Self { marginal: 1.0, billed: 1.0, reservation: NanoDollars::ZERO, node_cost: NanoDollars::ZERO }
    }
}

impl Adjustment {
    /// What the machine adds to the fleet's bill, without the node cost.
    pub(crate) fn marginal(self, list: NanoDollars) -> NanoDollars {
        list.scaled(self.marginal)
    }

    /// The price in decisions.
    pub(crate) fn price(self, list: NanoDollars) -> NanoDollars {
        NanoDollars::from_nano(self.marginal(list).nano().saturating_add(self.node_cost.nano()))
    }

    /// The price in reports.
    pub(crate) fn billed(self, list: NanoDollars) -> NanoDollars {
        list.scaled(self.billed).max(self.reservation)
    }
}

/// The default changes no price.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Adjustments {
    node_cost: NanoDollars,
    pub(crate) frozen_until: Option<UnixNanos>,
    /// By machine id, without the node cost.
    machines: BTreeMap<String, Adjustment>,
    instance_types: BTreeMap<String, f64>,
}

impl Adjustments {
    /// Malformed entries are skipped, so their list prices apply.
    pub(crate) fn new(message: PriceAdjustments) -> Self {
        let is_part = |part: &f64| (0.0..=1.0).contains(part);
        let machine = |CoveredMachine { machine_id, marginal, billed, reservation_per_hour }| {
            let reservation = NanoDollars::from_dollars(reservation_per_hour).unwrap_or_default();
            (is_part(&marginal) && billed.is_finite()).then_some((
                machine_id,
                Adjustment { marginal, billed, reservation, node_cost: NanoDollars::ZERO },
            ))
        };
        Self {
            node_cost: NanoDollars::from_dollars(message.node_cost_per_hour).unwrap_or_default(),
            frozen_until: Some(UnixNanos(message.frozen_until_unix_nanos)).filter(|until| until.0 > 0),
            machines: message.machines.into_iter().filter_map(machine).collect(),
            instance_types: message.instance_types.into_iter().filter(|(_, part)| is_part(part)).collect(),
        }
    }

    pub(crate) fn has_same_offerings(&self, other: &Self) -> bool {
        (self.node_cost, &self.instance_types) == (other.node_cost, &other.instance_types)
    }

    fn node_cost(&self, capacity_type: Option<&str>) -> NanoDollars {
        let is_rented =
            [CapacityType::OnDemand, CapacityType::Spot].iter().any(|one| one.label() == capacity_type);
        if is_rented { self.node_cost } else { NanoDollars::ZERO }
    }

    /// `capacity_type` is the value of that label.
    pub(crate) fn of_machine(&self, id: &str, capacity_type: Option<&str>) -> Adjustment {
        Adjustment {
            node_cost: self.node_cost(capacity_type),
            ..self.machines.get(id).copied().unwrap_or_default()
        }
    }

    /// The same for a further machine of a type.
    pub(crate) fn of_offering(&self, instance_type: &str, capacity_type: &str) -> Adjustment {
        let is_on_demand = CapacityType::OnDemand.label() == Some(capacity_type);
        let marginal =
            self.instance_types.get(instance_type).copied().filter(|_| is_on_demand).unwrap_or(1.0);
        Adjustment { marginal, node_cost: self.node_cost(Some(capacity_type)), ..Adjustment::default() }
    }
}
