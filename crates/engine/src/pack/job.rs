//! A job: the packing state of one row with units during a pass.

use std::cell::OnceCell;
use std::sync::Arc;

use bigfleet_types::placement::{Unit, UnitDemand};
use bigfleet_types::{MachineId, NanoDollars, is_extended, keys};
use smallvec::SmallVec;

use super::cache::Id;
use super::catalog::{Catalog, PodShape};
use super::cost::Cost;
use super::groups::{Groups, Profiles};
use super::kept::KeptLoads;
use super::kinds::{Kind, Kinds};
use super::offer::Offers;
use super::plan::Pods;
use super::pools::PoolTag;
use super::shared_supply::SharedSupply;
use crate::base::index::{ClassIx, KeyIx, ProfileIx, RowIx};
use crate::demand::Row;
use crate::fleet_policy::is_elastic;
use crate::model::cost::acquire_key;
use crate::model::resource_vector::{DimensionSet, ResourceVector};
use crate::model::step::RowHandle;
use crate::pass::Pass;

/// The profiles in ascending order, each once.
pub(super) fn distinct(profiles: impl Iterator<Item = ProfileIx>) -> Profiles {
    let mut profiles: Profiles = profiles.collect();
    profiles.sort_unstable();
    profiles.dedup();
    profiles
}

/// What DaemonSets request on the machines of a row.
#[derive(PartialEq)]
pub(super) struct Overheads {
    /// That of every machine, and then each conditional one.
    parts: SmallVec<ResourceVector, 1>,
    /// The sums, or empty without conditions.
    by_group: Vec<ResourceVector>,
}

impl Overheads {
    fn new(
        pass: &Pass<'_>,
        (row, demand): (&Row, &UnitDemand),
        offers: &Offers<'_>,
        groups: &Groups,
    ) -> Self {
        let all = std::iter::once(&demand.overhead)
            .chain(demand.conditional_overhead.iter().map(|one| &one.resources));
        let parts: SmallVec<ResourceVector, 1> = all.map(|resources| offers.vector(resources)).collect();
        let sum = |classes: &Vec<ClassIx>| {
            let mut sum = parts[0].clone();
            for terms in row.overhead_terms.chunk_by(|a, b| a.1 == b.1) {
                if terms.iter().any(|(profile, _)| pass.matching.matches(*profile, classes[0])) {
                    sum.add(&parts[1 + terms[0].1]);
                }
            }
            sum
        };
        let by_group = groups.classes.iter().take_while(|_| parts.len() > 1).map(sum).collect();
        Self { parts, by_group }
    }

    fn of_group(&self, group: usize) -> &ResourceVector {
        self.by_group.get(group).unwrap_or(&self.parts[0])
    }
}

/// A row, the kinds of machines that match it, and its progress.
pub(super) struct Job<'a> {
    pub(super) handle: RowHandle,
    pub(super) ix: RowIx,
    pub(super) row: &'a Row,
    pub(super) demand: &'a UnitDemand,
    pub(super) catalog: Arc<Catalog>,
    groups: Arc<Groups>,
    /// Numbered by group.
    pub(super) kinds: Arc<(Id, Arc<Kinds>)>,
    /// The devices that its pods request.
    pub(super) requested: DimensionSet,
    pub(super) overheads: Overheads,
    pub(super) pool: PoolTag,
    /// The pods without a machine so far.
    pub(super) left: Pods,
    /// Empty for a gang and for a replacement.
    pub(super) kept: KeptLoads,
    /// The number of the first job of its gang, or its own. The leader packs all jobs of the gang.
    pub(super) leader: usize,
    /// The domain chosen for its gang.
    pub(super) domain: Option<Arc<str>>,
    overstated: OnceCell<i64>,
    /// The index of its outcome.
    pub(super) outcome: usize,
}

impl<'a> Job<'a> {
    /// The job of a row that has units, as the leader of a gang of its own.
    pub(super) fn new(
        pass: &mut Pass<'a>,
        (shared_supply, offers, offers_id): (&mut SharedSupply, &mut Offers<'_>, Id),
        handle: RowHandle,
        ix: RowIx,
        number: usize,
    ) -> Option<Self> {
        let row = pass.demand.row(ix)?;
        let (demand, classes) = (row.units.as_deref()?, &pass.fleet.classes);
        let profiles = distinct(row.profiles());
        for profile in &profiles {
            pass.matching.update(*profile, classes);
        }
        let dimensions = &pass.symbols.dimensions;
        let requested = row.requested(dimensions);

        let groups = shared_supply.groups(pass, &profiles);
        let overheads = Overheads::new(pass, (row, demand), offers, &groups);
        let mut kind = |(group, ix): (usize, &ClassIx)| {
            let key = acquire_key(classes.get(*ix), row.need.profile.interruption(), &requested, dimensions);
            let mut offer = offers.of(pass, *ix).clone();
            offer.subtract(overheads.of_group(group));
            let is_rented = is_elastic(classes.get(*ix).traits.capacity_type);
            Kind { cost: Cost::of(key).repriced(i64::from(is_rented) * offers.node_cost.nano()), offer }
        };
        let build =
            || Kinds::new(groups.classes.iter().map(|classes| &classes[0]).enumerate().map(&mut kind));
        let kinds = shared_supply.plan_cache.kinds(
            (pass, row, &profiles),
            (offers_id, &requested, &overheads.parts),
            build,
        );

        let shape = |unit: &Unit| PodShape {
            request: offers.request(&unit.resources),
            limit: if unit.max_per_machine == 0 { u64::MAX } else { unit.max_per_machine.into() },
        };
        Some(Self {
            handle,
            ix,
            row,
            demand,
            catalog: shared_supply.plan_cache.catalog(
                demand.units.iter().map(shape).collect(),
                demand.steered,
                &kinds,
            ),
            groups,
            kinds,
            requested,
            overheads,
            pool: PoolTag::default(),
            kept: KeptLoads::default(),
            left: demand.units.iter().map(|unit| unit.count).collect(),
            leader: number,
            domain: None,
            overstated: OnceCell::new(),
            outcome: 0,
        })
    }

    /// The kind of a class; `None` if the class does not match.
    pub(super) fn kind(&self, class: ClassIx) -> Option<usize> {
        self.groups.of_class.get(&class).map(|group| self.catalog.kinds.numbers[*group])
    }

    /// What DaemonSets request on a machine of a matching class.
    pub(super) fn overhead(&self, class: ClassIx) -> &ResourceVector {
        if self.overheads.by_group.is_empty() {
            return &self.overheads.parts[0];
        }
        self.overheads.of_group(self.groups.of_class.get(&class).copied().unwrap_or(usize::MAX))
    }

    /// Every class that matches and has a machine, with its kind, in no particular order.
    pub(super) fn classes(&self) -> impl Iterator<Item = (ClassIx, usize)> {
        let groups = self.groups.classes.iter().zip(&self.catalog.kinds.numbers);
        groups.flat_map(|(classes, kind)| classes.iter().map(move |class| (*class, *kind)))
    }

    /// Whether a machine of a kind holds a pod that has no machine yet.
    pub(super) fn is_helped_by(&self, kind: usize) -> bool {
        self.catalog.holds_any(kind, &self.left)
    }

    /// How many pods have no machine yet.
    pub(super) fn pods_left(&self) -> u64 {
        self.left.iter().fold(0, |sum, pods| sum.saturating_add(*pods))
    }

    /// Makes all of its pods unserved again.
    pub(super) fn reset(&mut self) {
        (self.left, self.domain) = (self.demand.units.iter().map(|unit| unit.count).collect(), None);
    }

    pub(super) fn is_served(&self) -> bool {
        self.left.iter().all(|pods| *pods == 0)
    }

    pub(super) fn is_replacement(&self) -> bool {
        self.demand.max_effective_cost.is_some()
    }

    /// What a machine of a matching class costs it, if only a part of the list price is paid.
    pub(super) fn cost(&self, pass: &Pass<'_>, class: ClassIx, part: f64) -> Cost {
        let discount = pass.fleet.classes.get(class).price.scaled(1.0 - part);
        self.kind(class)
            .map(|kind| self.catalog.kind(kind).cost.repriced(-discount.nano()))
            .unwrap_or_default()
    }

    /// Whether its limit is for the mean of its machines, so that they may differ in size.
    pub(super) fn shares_limit(&self) -> bool {
        self.is_replacement() && self.demand.atomic && !self.demand.headroom && !self.shares_domain()
    }

    fn units(&self) -> i64 {
        let units = self.demand.units.iter().fold(0, |sum: u64, unit| sum.saturating_add(unit.count));
        i64::try_from(units.max(1)).unwrap_or(i64::MAX)
    }

    /// Whether the row's limit allows this cost for one machine, or for all if it [is shared](Self::shares_limit).
    pub(super) fn is_within_limit(&self, pass: &Pass<'_>, cost: Cost) -> bool {
        let Some(limit) = self.demand.max_effective_cost else { return true };
        let limit = limit.nano() - self.overstated.get_or_init(|| self.overstated_saving(pass));
        limit >= 0 && cost.is_within(limit.saturating_mul(if self.shares_limit() { self.units() } else { 1 }))
    }

    /// Whether its limit allows a machine of a matching class, if only a part of the list price is paid.
    pub(super) fn may_pay(&self, pass: &Pass<'_>, class: ClassIx, part: f64) -> bool {
        // An operator that names no machine knows only list prices. It would replace a covered node by its like for ever.
        let part = if self.demand.replaces.is_empty() { 1.0 } else { part };
        !self.is_replacement() || self.is_within_limit(pass, self.cost(pass, class, part))
    }

    /// By how much the operator has overstated what each new machine saves, in nano-dollars an hour. The price of a replaced
    /// machine may have fallen, or another cluster may have freed the same part of a commitment first.
    fn overstated_saving(&self, pass: &Pass<'_>) -> i64 {
        let overstated = |(id, assumed): &(MachineId, NanoDollars)| {
            let slot = pass.fleet.ids.find(id.as_str())?;
            let class = pass.fleet.classes.get(pass.fleet.class(slot));
            let marginal = |_| pass.budgets.savings(pass.fleet, pass.demand).of(pass.fleet, slot);
            let part = class.traits.consumption.as_ref().map_or(1.0, marginal);
            Some((assumed.nano() - class.price.scaled(part).nano()).max(0))
        };
        self.demand.replaces.iter().filter_map(overstated).fold(0, i64::saturating_add) / self.units()
    }

    /// Whether it is packed whole or not at all.
    pub(super) fn is_gang(&self) -> bool {
        self.demand.atomic || self.shares_domain()
    }

    pub(super) fn shares_domain(&self) -> bool {
        self.row.need.profile.same().is_some()
    }

    /// The key of a gang's domain; `None` if the domain is a single host, or the row is not a gang.
    pub(super) fn domain_key(&self, pass: &Pass<'_>) -> Option<KeyIx> {
        let is_by_host = self.row.need.profile.same().is_some_and(|same| &*same.key == keys::HOSTNAME);
        pass.matching.same(self.row.profile).filter(|_| !is_by_host)
    }

    /// Whether the pods of a unit request an extended resource.
    pub(super) fn needs_device(&self, unit: usize) -> bool {
        self.demand.units[unit].resources.iter().any(|(name, _)| is_extended(name.as_str()))
    }
}
