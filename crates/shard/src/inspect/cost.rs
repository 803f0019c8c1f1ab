//! `GetCost`: prices summed in one scan of the machines.

use std::collections::{BTreeMap, HashMap};
use std::ops::ControlFlow;
use std::sync::Arc;

use bigfleet_engine::fleet_policy::is_elastic;
use bigfleet_proto::v1alpha1::{self as wire, CostFlag, Disposition, GetCostResponse};
use bigfleet_types::{CapacityType, Machine, MachineState, StampedPenalty, UnixNanos, keys};

use super::facets::{Counter, Sum};
use super::filter::Collector;
use super::page::dollars;
use crate::audit::penalty_in_dollars;
use crate::control::MachineStanding;
use crate::published::CostTerms;

const DIMENSIONS: [&str; 7] =
    ["cluster", "instance_type", "zone", "capacity_type", "state", "provider", "pool"];
const COUNTED_OFFERINGS: usize = 50_000;
const LISTED_OFFERINGS: usize = 2000;
const FLAGGED_IDS: usize = 5;
/// From this interruption penalty on, in dollars, a workload on spot is flagged.
const HIGH_PENALTY: f64 = 1024.0;

/// Instance type, zone, capacity type and named provider.
type OfferingKey = (Arc<str>, Arc<str>, CapacityType, Option<Arc<str>>);

#[derive(Debug)]
pub(super) struct Cost {
    now: UnixNanos,
    terms: CostTerms,
    node_cost: Sum,
    billed: Sums,
    waste: Sums,
    penalties: Counter,
    expected_interruption: f64,
    /// With the price of their Configured machines, in nano-dollars an hour.
    offerings: HashMap<OfferingKey, (wire::Offering, i128)>,
    flags: BTreeMap<&'static str, (Sum, Vec<String>)>,
}

#[derive(Debug)]
struct Sums {
    total: Sum,
    by: [Counter; DIMENSIONS.len()],
}

impl Sums {
    fn new() -> Self {
        Self { total: Sum::default(), by: DIMENSIONS.map(Counter::new) }
    }

    fn add(&mut self, machine: &Machine, pool: &str, price: i64) {
        let values = [
            machine.cluster.as_ref().map_or("", |cluster| cluster.as_str()),
            &machine.instance_type,
            &machine.zone,
            machine.capacity_type.label().unwrap_or_default(),
            machine.state.name(),
            machine.provider(),
            pool,
        ];
        let sum = Sum::one(price);
        self.total.add(sum);
        self.by.iter_mut().zip(values).for_each(|(counter, value)| counter.add(value, sum));
    }

    fn finish(self) -> (Option<wire::FacetValue>, Vec<wire::Facet>) {
        let [clusters, rest @ ..] = self.by;
        let facets = std::iter::once(clusters.finish_whole()).chain(rest.map(Counter::finish));
        (Some(self.total.to_wire(String::new())), facets.collect())
    }
}

impl Cost {
    pub(super) fn new(now: UnixNanos, terms: CostTerms) -> Self {
        Self {
            now,
            terms,
            node_cost: Sum::default(),
            billed: Sums::new(),
            waste: Sums::new(),
            penalties: Counter::new("penalty"),
            expected_interruption: 0.0,
            offerings: HashMap::new(),
            flags: BTreeMap::new(),
        }
    }

    fn flag(&mut self, kind: &'static str, machine: &Machine, price: i64) {
        let (sum, ids) = self.flags.entry(kind).or_default();
        sum.add(Sum::one(price));
        if ids.len() < FLAGGED_IDS {
            ids.push(machine.id.to_string());
        }
    }

    fn add_configured(&mut self, machine: &Machine) {
        let (penalty, price) = (machine.attribution.interruption, machine.price.nano());
        let label = match penalty {
            None => "unset".to_owned(),
            Some(StampedPenalty::Infinite) => "pinned".to_owned(),
            Some(StampedPenalty::Finite(amount)) => {
                self.expected_interruption += amount.dollars() * machine.interruption_probability.value();
                amount.dollars().to_string()
            }
        };
        self.penalties.add(&format!("{}/{label}", machine.capacity_type.name()), Sum::one(price));
        let is_high = penalty.is_some_and(|penalty| penalty_in_dollars(penalty) >= HIGH_PENALTY);
        if is_high && machine.capacity_type == CapacityType::Spot {
            self.flag("high_penalty_on_spot", machine, price);
        }
    }

    fn add_to_offering(&mut self, machine: &Machine) {
        let provider = machine.labels.get(keys::PROVIDER);
        let key =
            (machine.instance_type.clone(), machine.zone.clone(), machine.capacity_type, provider.cloned());
        if self.offerings.len() >= COUNTED_OFFERINGS && !self.offerings.contains_key(&key) {
            return;
        }
        let (price, probability) = (machine.price.dollars(), machine.interruption_probability.value());
        let (offering, configured_price) = self.offerings.entry(key).or_insert_with(|| {
            let offering = wire::Offering {
                instance_type: machine.instance_type.to_string(),
                zone: machine.zone.to_string(),
                provider: provider.map(ToString::to_string).unwrap_or_default(),
                capacity_type: wire::CapacityType::from(machine.capacity_type).into(),
                allocatable: Some(machine.capacity().into()),
                min_price_per_hour: price,
                min_interruption_probability: probability,
                ..wire::Offering::default()
            };
            (offering, 0)
        });
        offering.min_price_per_hour = offering.min_price_per_hour.min(price);
        offering.max_price_per_hour = offering.max_price_per_hour.max(price);
        offering.min_interruption_probability = offering.min_interruption_probability.min(probability);
        offering.max_interruption_probability = offering.max_interruption_probability.max(probability);
        match machine.state {
            MachineState::Speculative => offering.speculative += 1,
            MachineState::Idle => offering.idle += 1,
            MachineState::Failed => offering.failed += 1,
            MachineState::Configured => {
                offering.configured += 1;
                *configured_price += i128::from(machine.price.nano());
            }
            _ => offering.in_transition += 1,
        }
    }

    /// Dollars an hour, and the machines that have no on-demand price to compare with.
    fn spot_saving(&self) -> (f64, i64) {
        let (mut saving, mut without_basis) = (0, 0);
        for ((instance_type, zone, capacity_type, provider), (spot, price)) in &self.offerings {
            if *capacity_type != CapacityType::Spot {
                continue;
            }
            let on_demand = self.offerings.get(&(
                instance_type.clone(),
                zone.clone(),
                CapacityType::OnDemand,
                provider.clone(),
            ));
            match on_demand
                .and_then(|(other, _)| bigfleet_types::NanoDollars::from_dollars(other.min_price_per_hour))
            {
                Some(basis) => saving += i128::from(basis.nano()) * i128::from(spot.configured) - price,
                None => without_basis += spot.configured,
            }
        }
        (dollars(saving), without_basis)
    }

    pub(super) fn finish(self) -> GetCostResponse {
        let (spot_saving_per_hour, spot_without_basis) = self.spot_saving();
        let ((total, billed), (total_waste, waste)) = (self.billed.finish(), self.waste.finish());
        let offerings = BTreeMap::from_iter(self.offerings);
        let flag = |(kind, (sum, machine_ids)): (&str, (Sum, _))| {
            let sum = sum.to_wire(kind.to_owned());
            CostFlag {
                kind: sum.value,
                machines: sum.count,
                dollars_per_hour: sum.dollars_per_hour,
                machine_ids,
            }
        };
        GetCostResponse {
            freshness: None,
            commitments: self.terms.commitments,
            node_cost: Some(self.node_cost.to_wire(String::new())).filter(|sum| sum.count > 0),
            total,
            billed,
            total_waste,
            waste,
            penalties: Some(self.penalties.finish()),
            expected_interruption_per_hour: self.expected_interruption,
            spot_saving_per_hour,
            spot_without_basis,
            more_offerings: offerings.len() > LISTED_OFFERINGS,
            offerings: offerings.into_values().take(LISTED_OFFERINGS).map(|(offering, _)| offering).collect(),
            flags: self.flags.into_iter().map(flag).collect(),
        }
    }
}

impl Collector for Cost {
    fn collect<'a>(
        &mut self,
        machine: &Machine,
        billed: Option<i64>,
        standing: impl Fn() -> &'a MachineStanding,
    ) -> ControlFlow<()> {
        self.add_to_offering(machine);
        let pool = || machine.cluster.as_ref().and_then(|_| standing().pool.as_deref()).unwrap_or_default();
        let price = billed.inspect(|price| self.billed.add(machine, pool(), *price)).unwrap_or(0);
        if let Some((policy, cluster)) = self.terms.policy.as_ref().zip(machine.cluster.as_ref())
            && let cost @ 1.. = policy.rules(cluster).node_cost.nano()
            && is_elastic(machine.capacity_type)
        {
            self.node_cost.add(Sum::one(cost));
        }
        if machine.capacity_type == CapacityType::Spot && machine.interruption_probability.nano() == 0 {
            self.flag("spot_without_risk", machine, price);
        }
        match (machine.state, machine.capacity_type) {
            (MachineState::Configured, _) => self.add_configured(machine),
            (MachineState::Failed, _) if machine.host.is_some() => {
                self.flag("failed_with_host", machine, price)
            }
            (MachineState::Idle, CapacityType::OnDemand | CapacityType::Spot) if machine.incurs_cost() => {
                self.waste.add(machine, "", price);
                let MachineStanding { since, until, disposition, .. } = *standing();
                let twice_the_hold = until.map(|until| until.after(until.since(since)));
                if disposition == Disposition::Held && twice_the_hold.is_some_and(|end| end < self.now) {
                    self.flag("idle_overdue", machine, price);
                }
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }
}
