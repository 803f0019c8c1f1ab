//! Enforced topology spread: machines are acquired one by one, so that no domain exceeds the emptiest by more
//! than the allowed skew.

use std::sync::Arc;

use smallvec::SmallVec;

use crate::base::bits::has;
use crate::base::hash::{Map, Set};
use crate::base::index::{ClassIx, Slot, ValueIx};
use crate::demand::Row;
use crate::model::cost::AcquireKey;
use crate::model::matching::SpreadRule;
use crate::model::resource_vector::{DimensionSet, ResourceVector};
use crate::pass::{
    Allowance, EligibleDomains, Matched, Order, Pass, Queue, Queues, Skipped, SpreadKey, Tier,
};

/// The number of a Need's machines in each domain of each spread rule.
#[derive(Debug)]
pub(crate) struct Spread {
    rules: SmallVec<Tally, 1>,
}

#[derive(Debug)]
struct Tally {
    rule: SpreadRule,
    counts: Map<ValueIx, usize>,
    /// The domains that count for the skew.
    eligible: Set<ValueIx>,
    /// The smallest count among the eligible domains.
    fewest: usize,
}

impl Tally {
    fn count(&self, value: ValueIx) -> usize {
        self.counts.get(&value).copied().unwrap_or(0)
    }

    /// Counts one more machine. [`Self::measure`] must follow.
    fn add(&mut self, pass: &Pass<'_>, class: ClassIx, opens: bool) {
        if let Some(value) = pass.fleet.classes.domain(class, self.rule.key) {
            *self.counts.entry(value).or_default() += 1;
            if opens {
                self.eligible.insert(value);
            }
        }
    }

    fn measure(&mut self) {
        self.fewest = self.eligible.iter().map(|value| self.count(*value)).min().unwrap_or(usize::MAX);
    }
}

impl Spread {
    /// The spread of machines that a Need has already.
    pub(crate) fn of(pass: &Pass<'_>, row: &Row, machines: impl Iterator<Item = Slot>) -> Self {
        let rules = pass.matching.spread(row.profile).iter().map(|rule| Tally {
            rule: *rule,
            counts: Map::default(),
            eligible: Set::default(),
            fewest: 0,
        });
        let mut spread = Self { rules: rules.collect() };
        let free = free_domains(pass, row);
        for (tally, free) in spread.rules.iter_mut().zip(free.iter()) {
            let cluster_classes = cluster_classes(pass, row)
                .filter_map(|class| pass.fleet.classes.domain(class, tally.rule.key));
            tally.eligible = free.iter().copied().chain(cluster_classes).collect();
        }
        for slot in machines {
            spread.rules.iter_mut().for_each(|tally| tally.add(pass, pass.fleet.class(slot), false));
        }
        spread.rules.iter_mut().for_each(Tally::measure);
        spread
    }

    /// Counts one more machine. With `opens`, its domains become eligible even if they have no other suitable
    /// machine.
    pub(crate) fn add(&mut self, pass: &Pass<'_>, class: ClassIx, opens: bool) {
        for tally in &mut self.rules {
            tally.add(pass, class, opens);
            tally.measure();
        }
    }

    /// Whether one more machine of this class keeps every rule.
    pub(crate) fn allows(&self, pass: &Pass<'_>, class: ClassIx) -> bool {
        self.rules.iter().all(|tally| {
            let value = pass.fleet.classes.domain(class, tally.rule.key);
            value.is_some_and(|value| {
                let count = tally.count(value);
                count < tally.fewest.min(count).saturating_add(tally.rule.skew)
            })
        })
    }
}

/// The domains with a free machine that could serve the Need, claimed or not. The result is constant within a
/// pass, so it is cached by profile and minimum unit.
fn free_domains(pass: &Pass<'_>, row: &Row) -> EligibleDomains {
    let key = (row.profile, row.min_unit.clone());
    if let Some(known) = pass.eligible_domains.borrow().get(&key) {
        return known.clone();
    }
    let classes = &pass.fleet.classes;
    let free: Vec<ClassIx> = pass
        .matching
        .classes(row.profile)
        .iter()
        .copied()
        .filter(|class| classes.supply(*class).is_free() && classes.capacity(*class).covers(&row.min_unit))
        .collect();
    let domains = |rule: &SpreadRule| {
        let values: Set<ValueIx> = free.iter().filter_map(|class| classes.domain(*class, rule.key)).collect();
        values.into_iter().collect()
    };
    let eligible: EligibleDomains = pass.matching.spread(row.profile).iter().map(domains).collect();
    pass.eligible_domains.borrow_mut().insert(key, eligible.clone());
    eligible
}

/// The classes with a machine that could serve the Need and is bound to its cluster or being created for it,
/// claimed or not.
fn cluster_classes(pass: &Pass<'_>, row: &Row) -> impl Iterator<Item = ClassIx> {
    let (membership, matches) = (&pass.fleet.membership, pass.matching.bits(row.profile));
    let members = membership.of(row.cluster).iter().filter(move |member| has(matches, member.class));
    members.filter_map(move |member| {
        let is_large = pass.fleet.capacity_of(member).covers(&row.min_unit);
        (is_large && (!membership.info(member).creating || member.attribution == row.attribution))
            .then_some(member.class)
    })
}

/// Claims free machines one by one, each the first that the spread allows, until the row is covered or none
/// is allowed. Returns them in the order taken.
pub(super) fn acquire(
    pass: &mut Pass<'_>,
    queues: &mut Queues,
    row: &Row,
    credited: &[Slot],
    (remaining, allowance): (&mut ResourceVector, &mut Allowance),
) -> Vec<Slot> {
    let mut taken = Vec::new();
    let mut spread = Spread::of(pass, row, credited.iter().copied());
    let requested = pass.symbols.dimensions.extended_in(&row.aggregate, &row.min_unit);
    let candidates = queues.spread.entry((row.profile, requested.clone())).or_insert_with(|| {
        let order = in_order(pass, row, &requested);
        Queue::new(pass, order)
    });
    candidates.refresh(pass, |pass, pool| {
        let (tier, cost) = pass.acquisition_key(row, &requested, pool)?;
        Some((tier, (cost, texts(pass, row, pass.fleet.class_of(pool)))))
    });
    let mut skipped = Skipped::default();
    while !remaining.is_zero() && !allowance.is_used_up() {
        let allows = |pass: &Pass<'_>, class: ClassIx| spread.allows(pass, class);
        let helps = |pass: &Pass<'_>, slot: Slot| {
            let capacity = pass.fleet.capacity(slot);
            capacity.covers(&row.min_unit)
                && row.usable_capacity(capacity).reduces(remaining)
                && allowance.take(pass, slot)
        };
        let Some((slot, pool)) = candidates.first(pass, allows, helps, &mut skipped) else { break };
        let class = pass.fleet.class_of(pool);
        pass.claim_in(slot, pool);
        spread.add(pass, class, false);
        remaining.subtract(&row.usable_capacity(pass.fleet.classes.capacity(class)));
        taken.push(slot);
    }
    candidates.restore(skipped);

    taken
}

/// The matching classes in spread order. Classes with equal keys are in the same domains.
fn in_order(pass: &mut Pass<'_>, row: &Row, requested: &DimensionSet) -> Arc<Order<SpreadKey>> {
    let cache_key = (pass.matching.serial(row.profile), requested.clone());
    let number = pass.matching.classes(row.profile).len();
    if let Some(known) =
        pass.supply_cache.spread_orders.get(&cache_key).filter(|known| known.number == number)
    {
        return known.order.clone();
    }
    let order = pass.acquisition_order(row, requested);
    let key = |(tier, cost): &(Tier, AcquireKey), class| (*tier, (*cost, texts(pass, row, class)));
    let mut sorted: Vec<_> = order.iter().map(|(place, class)| (key(place, class), class)).collect();
    sorted.sort_unstable();
    let order = Arc::new(Order::of(sorted));
    pass.supply_cache.spread_orders.insert(cache_key, Matched { number, order: order.clone() });
    order
}

fn texts(pass: &Pass<'_>, row: &Row, class: ClassIx) -> SmallVec<Option<Arc<str>>, 1> {
    let text = |rule: &SpreadRule| {
        let value = pass.fleet.classes.domain(class, rule.key)?;
        pass.symbols.value_text(value).cloned()
    };
    pass.matching.spread(row.profile).iter().map(text).collect()
}
