//! Prepaid capacity, and how much of it some hosts use. Coverage belongs to the total of the hosts, not to any one of them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::{CapacityType, Machine, NanoDollars, Requirement, Resources, UnixNanos, keys, provider};

use super::measure::Measure;
use super::requirement::meets;
use super::shape::MachineShape;

/// Capacity that is paid for whether it is used or not, such as Reserved Instances or a Savings Plan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Commitment {
    /// Unique in a policy.
    pub name: Arc<str>,
    /// Whether it is a capacity reservation. That applies to reserved machines in place of on-demand ones, and no more of those can
    /// be had than it covers.
    pub is_reservation: bool,
    /// It applies to the machines that meet all of these.
    pub requirements: Vec<Requirement>,
    /// If set, it applies to this provider's machines only.
    pub provider: Option<Arc<str>>,
    /// What `amount` counts. Dollars are list prices.
    pub measure: Measure,
    /// How much it covers.
    pub amount: i64,
    /// What it costs in an hour, if that is known. Decisions use it only for its [`PriceCheck`].
    pub price: Option<NanoDollars>,
    /// Whether its price is right, however far it is from the list prices.
    pub is_price_confirmed: bool,
    /// From this time on it covers and costs nothing.
    pub until: Option<UnixNanos>,
}

impl Commitment {
    /// The most commitments in a policy. Further ones cover nothing.
    pub const MAX: usize = 64;

    /// A commitment without a price or an end, for all on-demand machines.
    #[must_use]
    pub fn new(name: &str, measure: Measure, amount: i64) -> Self {
        let (requirements, provider, price, is_price_confirmed, until) = Default::default();
        Self {
            name: name.into(),
            is_reservation: false,
            requirements,
            provider,
            measure,
            amount,
            price,
            is_price_confirmed,
            until,
        }
    }

    /// What users call it.
    #[must_use]
    pub fn noun(&self) -> &'static str {
        if self.is_reservation { "reservation" } else { "commitment" }
    }

    /// The kind of machines to which it applies.
    #[must_use]
    pub fn capacity_type(&self) -> CapacityType {
        if self.is_reservation { CapacityType::Reserved } else { CapacityType::OnDemand }
    }

    /// Whether it has ended at `now`.
    #[must_use]
    pub fn has_expired(&self, now: UnixNanos) -> bool {
        self.until.is_some_and(|until| now >= until)
    }

    /// Whether it would cover a host of this machine, if it has room and has not expired.
    #[must_use]
    pub fn applies_to(&self, machine: &Machine) -> bool {
        Consumption::of(std::slice::from_ref(self), machine).is_some()
    }

    fn matches<'v>(&self, value: &impl Fn(&str) -> Option<Cow<'v, str>>) -> bool {
        let is_met = |one: &Requirement| meets(one, value(&one.key).as_deref());
        let is_own = |name: &str| value(keys::PROVIDER).as_deref().unwrap_or(provider::DEFAULT) == name;
        self.provider.as_deref().is_none_or(is_own) && self.requirements.iter().all(is_met)
    }
}

/// What one machine takes of the commitments that apply to it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Consumption {
    /// One bit for each of those commitments.
    pub(crate) matched: u64,
    /// Each with its position in the policy, in that order. All are positive.
    pub(super) amounts: Box<[(usize, i64)]>,
}

impl Consumption {
    /// `None` if no commitment applies.
    pub(crate) fn of_shape(commitments: &[Commitment], shape: &MachineShape) -> Option<Self> {
        Self::new(commitments, (shape.capacity_type, shape.price, &shape.capacity), |key| {
            shape.described(key)
        })
    }

    fn of(commitments: &[Commitment], machine: &Machine) -> Option<Self> {
        // Classes do not know the hostname either.
        let value = |key: &str| machine.described(key).filter(|_| key != keys::HOSTNAME);
        Self::new(commitments, (machine.capacity_type, machine.price, machine.capacity()), value)
    }

    fn new<'v>(
        commitments: &[Commitment],
        (capacity_type, price, capacity): (CapacityType, NanoDollars, &Resources),
        value: impl Fn(&str) -> Option<Cow<'v, str>>,
    ) -> Option<Self> {
        let all = commitments.iter().enumerate().take(Commitment::MAX);
        let matching = all.filter(|(_, one)| capacity_type == one.capacity_type() && one.matches(&value));
        let amounts = matching.map(|(at, one)| (at, one.measure.of_parts(price, capacity)));
        let amounts: Box<[_]> = amounts.filter(|(_, amount)| *amount > 0).collect();
        let matched = amounts.iter().fold(0, |bits, (at, _)| bits | 1 << at);
        (matched != 0).then_some(Self { matched, amounts })
    }
}

/// The hosts to which the same commitments apply.
#[derive(Debug, Clone, Default, PartialEq)]
struct Hosts {
    count: i64,
    /// As in [`Consumption`].
    sums: Vec<(usize, i128)>,
}

/// How much of each commitment some hosts use.
///
/// Commitments apply in their order. One that is too small covers the same part of each of its hosts, and later ones
/// apply to the rest.
#[derive(Debug, Clone, PartialEq)]
pub struct Coverage {
    commitments: Arc<[Commitment]>,
    /// By commitment. One with an implausible price covers nothing. Empty if all count as declared.
    checks: Arc<[PriceCheck]>,
    now: UnixNanos,
    /// By [`Consumption::matched`].
    hosts: BTreeMap<u64, Hosts>,
    /// By commitment: what the earlier ones leave for it to cover.
    demand: Vec<f64>,
}

/// The use of one commitment.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CommitmentUse<'c> {
    /// The commitment.
    pub commitment: &'c Commitment,
    /// The hosts to which it applies.
    pub hosts: i64,
    /// How much of it they use, in its measure.
    pub used: i64,
    /// The part of its hourly price that no host uses. Zero once it has expired, and unless `check` accepts the price.
    pub waste: NanoDollars,
    /// Whether its price can be believed.
    pub check: PriceCheck,
}

/// A part of an amount, rounded to the nearest unit.
#[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
fn part_of(amount: i64, part: f64) -> i64 {
    (amount as f64 * part).round() as i64
}

impl Coverage {
    pub(crate) fn new<'h>(
        commitments: &Arc<[Commitment]>,
        checks: Arc<[PriceCheck]>,
        now: UnixNanos,
        hosts: impl Iterator<Item = (&'h Consumption, i64)>,
    ) -> Self {
        let mut coverage = Self {
            commitments: commitments.clone(),
            checks,
            now,
            hosts: BTreeMap::new(),
            demand: Vec::new(),
        };
        hosts.for_each(|(host, count)| coverage.add(host, count));
        coverage.apply();
        coverage
    }

    /// Adds hosts, or takes them away if `count` is negative.
    pub(crate) fn count(&mut self, host: &Consumption, count: i64) {
        self.add(host, count);
        self.apply();
    }

    fn add(&mut self, host: &Consumption, count: i64) {
        let hosts = self.hosts.entry(host.matched).or_default();
        hosts.count += count;
        hosts.sums.resize(host.amounts.len(), (0, 0));
        for (sum, (at, amount)) in hosts.sums.iter_mut().zip(&host.amounts) {
            *sum = (*at, sum.1 + i128::from(*amount) * i128::from(count));
        }
    }

    fn apply(&mut self) {
        let mut uncovered = vec![1.0; self.hosts.len()];
        self.demand.clear();
        for at in 0..self.commitments.len() {
            let sum = |hosts: &Hosts| Some(hosts.sums.iter().find(|sum| sum.0 == at)?.1 as f64);
            let demands = self.hosts.values().zip(&uncovered);
            self.demand.push(demands.filter_map(|(hosts, part)| Some(sum(hosts)? * part)).sum());
            for (_, part) in self.hosts.values().zip(&mut uncovered).filter(|(hosts, _)| sum(hosts).is_some())
            {
                *part *= 1.0 - self.covered_part(at);
            }
        }
    }

    fn size(&self, at: usize) -> f64 {
        let commitment = &self.commitments[at];
        let is_void = commitment.has_expired(self.now) || self.check(at).is_implausible();
        if is_void { 0.0 } else { commitment.amount as f64 }
    }

    fn check(&self, at: usize) -> PriceCheck {
        self.checks.get(at).copied().unwrap_or(PriceCheck::Accepted)
    }

    /// The part of its demand that a commitment covers.
    fn covered_part(&self, at: usize) -> f64 {
        if self.size(at) > 0.0 { (self.size(at) / self.demand[at]).clamp(0.0, 1.0) } else { 0.0 }
    }

    fn unused(&self, at: usize) -> f64 {
        (self.size(at) - self.demand[at]).max(0.0)
    }

    /// Whether a further host could be covered.
    pub(crate) fn has_room(&self) -> bool {
        (0..self.commitments.len()).any(|at| self.unused(at) > 0.0)
    }

    /// How many further hosts like this one the commitments would cover, with fractions.
    pub(crate) fn room_for(&self, host: &Consumption) -> f64 {
        host.amounts.iter().map(|(at, amount)| self.unused(*at) / *amount as f64).sum()
    }

    /// How many further hosts like this one their reservations have room for, and the position of the one to name as full.
    pub(crate) fn reserved_room(&self, host: &Consumption) -> (i64, usize) {
        let positions = || host.amounts.iter().map(|(at, _)| *at);
        let named = positions().find(|at| self.size(*at) > 0.0).or_else(|| positions().next());
        (part_of(1, (self.room_for(host) + 1e-6).floor()), named.unwrap_or(0))
    }

    /// The part of its list price that a further host costs.
    pub(crate) fn of_next(&self, host: &Consumption) -> f64 {
        (1.0 - self.room_for(host)).max(0.0)
    }

    /// The part of its list price that the removal of a counted host saves.
    pub(crate) fn of_last(&self, host: &Consumption) -> f64 {
        let mut without = self.clone();
        without.count(host, -1);
        without.of_next(host)
    }

    /// A counted host's part of the bill in an hour: its share of the commitments' prices by use, and the list price of
    /// the rest. A commitment without a price lowers no bill.
    #[must_use]
    pub fn billed(&self, host: &Machine) -> NanoDollars {
        Consumption::of(&self.commitments, host).map_or(host.price, |one| self.billed_for(&one, host.price))
    }

    pub(crate) fn billed_for(&self, host: &Consumption, list: NanoDollars) -> NanoDollars {
        let (mut uncovered, mut prepaid) = (1.0, 0_i64);
        for (at, amount) in host.amounts.iter().copied().filter(|(at, _)| self.size(*at) > 0.0) {
            let covered = uncovered * self.covered_part(at);
            let share = self.commitments[at]
                .price
                .map_or(list.scaled(covered), |price| price.scaled(covered * amount as f64 / self.size(at)));
            (uncovered, prepaid) = (uncovered - covered, prepaid.saturating_add(share.nano()));
        }
        NanoDollars::from_nano(prepaid.saturating_add(list.scaled(uncovered).nano()))
    }

    /// The use of each commitment, in the order of the policy.
    pub fn uses(&self) -> impl Iterator<Item = CommitmentUse<'_>> {
        self.commitments.iter().enumerate().map(|(at, commitment)| {
            let own = self.hosts.values().filter(|hosts| hosts.sums.iter().any(|sum| sum.0 == at));
            let unused = if self.size(at) > 0.0 { self.unused(at) / self.size(at) } else { 0.0 };
            CommitmentUse {
                commitment,
                hosts: own.map(|hosts| hosts.count).sum(),
                used: part_of(1, self.size(at) - self.unused(at)),
                waste: commitment.price.unwrap_or_default().scaled(unused),
                check: self.check(at),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_types::{MachineId, MachineState, Operator, ResourceName};

    use super::*;

    const DOLLAR: i64 = 1_000_000_000;

    /// A machine that costs a dollar for each CPU.
    fn host(name: &str, cpus: i64) -> Machine {
        let mut machine = Machine::new(MachineId::trusted("m"), MachineState::Configured);
        (machine.instance_type, machine.capacity_type) = (name.into(), CapacityType::OnDemand);
        machine.resources = Resources::from_amounts([(ResourceName::new("cpu"), cpus)]);
        Machine { price: NanoDollars::from_nano(cpus * DOLLAR), ..machine }
    }

    /// Ten CPUs of the type `m` for $6, and then $5 of any type for $4.
    fn commitments() -> Arc<[Commitment]> {
        let mut reserved = Commitment::new("reserved", Measure::Resource(ResourceName::new("cpu")), 10);
        let (key, values) = (keys::INSTANCE_TYPE.into(), vec!["m".into()]);
        reserved.requirements.push(Requirement { key, operator: Operator::In, values });
        (reserved.price, reserved.until) = (Some(NanoDollars::from_nano(6 * DOLLAR)), Some(UnixNanos(100)));
        let mut plan = Commitment::new("plan", Measure::Dollars, 5 * DOLLAR);
        plan.price = Some(NanoDollars::from_nano(4 * DOLLAR));
        [reserved, plan].into()
    }

    fn coverage(hosts: &[Machine], now: i64) -> Coverage {
        let hosts = Vec::from_iter(hosts.iter().filter_map(|host| Consumption::of(&commitments(), host)));
        Coverage::new(&commitments(), Arc::default(), UnixNanos(now), hosts.iter().map(|host| (host, 1)))
    }

    fn next(hosts: &[Machine], now: i64, machine: &Machine) -> Option<f64> {
        let coverage = coverage(hosts, now);
        Consumption::of(&commitments(), machine).map(|one| (coverage.of_next(&one) * 1e6).round() / 1e6)
    }

    #[test]
    fn a_further_machine_costs_the_part_that_no_commitment_covers() {
        let four = host("m", 4);
        let parts = [2, 3, 4].map(|count| next(&vec![four.clone(); count], 0, &four));
        assert_eq!(parts, [Some(0.0), Some(0.25), Some(1.0)]);
        assert_eq!(next(&[], 0, &host("c", 10)), Some(0.5));
        assert_eq!(next(&[], 0, &Machine { capacity_type: CapacityType::Spot, ..four }), None);
    }

    #[test]
    fn the_first_commitment_applies_first_until_it_expires() {
        let hosts = [host("m", 8)];
        assert_eq!([0, 100].map(|now| next(&hosts, now, &host("c", 4))), [Some(0.0), Some(1.0)]);
    }

    #[test]
    fn a_commitment_without_a_price_leaves_its_hosts_at_their_list_prices() {
        let (all, host) = (Arc::from([Commitment::new("unpriced", Measure::Machines, 2)]), host("m", 4));
        let taken = Consumption::of(&all, &host).unwrap();
        let coverage = Coverage::new(&all, Arc::default(), UnixNanos(0), [(&taken, 1)].into_iter());
        assert_eq!((coverage.billed(&host), coverage.of_next(&taken)), (host.price, 0.0));
    }

    #[test]
    fn the_hosts_and_the_waste_add_up_to_the_bill() {
        for (hosts, dollars) in [(vec![host("m", 5)], 10), (vec![host("m", 16), host("c", 4)], 15)] {
            let coverage = coverage(&hosts, 0);
            let billed = hosts.iter().map(|host| coverage.billed(host));
            let sum: i64 = billed.chain(coverage.uses().map(|one| one.waste)).map(NanoDollars::nano).sum();
            assert!((sum - dollars * DOLLAR).abs() < 10, "{sum}");
        }
    }
}

/// Whether the price of a commitment can be believed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PriceCheck {
    /// It is plausible or confirmed, or there is no list price to compare it with.
    Accepted,
    /// The policy gives none. The commitment counts in decisions, and its hosts are billed at list prices.
    Missing,
    /// The price or the amount is probably mistyped. Nothing is bought for the commitment, its hosts are not replaced
    /// because of that, and they are billed at list prices.
    Implausible {
        /// The hourly list price of what it covers.
        list: NanoDollars,
    },
}

impl PriceCheck {
    /// Whether it is [`Self::Implausible`].
    #[must_use]
    pub fn is_implausible(self) -> bool {
        matches!(self, Self::Implausible { .. })
    }

    /// What is wrong with the price of the commitment, if anything is.
    #[must_use]
    pub fn problem(self, commitment: &Commitment) -> Option<String> {
        let list = match self {
            Self::Accepted => return None,
            Self::Missing => return Some("it has no dollarsPerHour, so its price is unknown".to_owned()),
            Self::Implausible { list } => list.dollars(),
        };
        let price = commitment.price.unwrap_or_default().dollars();
        let ratio = match price / list {
            part if part < 1.0 => format!("a discount of {:.1} %", 100.0 * (1.0 - part)),
            part => format!("{part:.1} times as much"),
        };
        let covers = commitment.measure.describe(commitment.amount);
        Some(format!(
            "it covers {covers} with a list price of ${list:.2} an hour, and its dollarsPerHour of ${price:.2} is {ratio}"
        ))
    }

    /// What to do about [`Self::problem`].
    #[must_use]
    pub fn remedy(self) -> &'static str {
        match self {
            Self::Accepted => "",
            Self::Missing => "add its dollarsPerHour to the fleet policy",
            Self::Implausible { .. } => {
                "correct its covers, requirements or dollarsPerHour, which includes any upfront payment spread over \
                 the term; if they are right, set priceConfirmed: true"
            }
        }
    }
}
