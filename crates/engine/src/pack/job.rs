//! One row with units during a pass.

use std::sync::Arc;

use bigfleet_types::is_extended;
use bigfleet_types::placement::{Unit, UnitDemand};

use super::cost::Cost;
use super::offer::Offers;
use super::plan::{Catalog, Kind, Pods, Shape};
use crate::class::ClassIx;
use crate::cost::acquire_key;
use crate::demand::{Row, RowIx};
use crate::intern::Map;
use crate::lanes::Lanes;
use crate::pass::Pass;
use crate::turn::Seat;

/// A row, the kinds of machines that match it, and how far it got.
pub(super) struct Job<'a> {
    pub(super) seat: Seat,
    pub(super) ix: RowIx,
    pub(super) row: &'a Row,
    pub(super) demand: &'a UnitDemand,
    pub(super) catalog: Catalog,
    /// For every class that matches and has a machine.
    pub(super) kinds: Map<ClassIx, usize>,
    pub(super) overhead: Lanes,
    /// The pods without a machine so far.
    pub(super) left: Pods,
    /// The first job of its gang, or its own number. That job packs all of them.
    pub(super) leader: usize,
    /// Where its gang goes.
    pub(super) domain: Option<Arc<str>>,
    /// Its place among the outcomes of the pass.
    pub(super) outcome: usize,
}

impl<'a> Job<'a> {
    /// The job of a row that has units, as the leader of a gang of its own.
    pub(super) fn new(
        pass: &mut Pass<'a>,
        offers: &mut Offers<'_>,
        seat: Seat,
        ix: RowIx,
        number: usize,
    ) -> Option<Self> {
        let row = pass.demand.row(ix)?;
        let (demand, classes) = (row.units.as_deref()?, &pass.fleet.classes);
        pass.matching.look(row.profile, classes);
        let (overhead, dimensions) = (offers.lanes(&demand.overhead), &pass.symbols.dimensions);
        let requested = row.requested(dimensions);

        // Thousands of classes may differ only in labels, and those make no difference here.
        let (mut found, mut numbers, mut kinds) = (Vec::new(), Map::default(), Map::default());
        for ix in pass.matching.classes(row.profile).iter().filter(|ix| classes.get(**ix).is_populated()) {
            let class = classes.get(*ix);
            let key = (class.traits.instance_type, class.capacity, class.price, class.traits.probability);
            let number = *numbers.entry(key).or_insert_with(|| {
                let cost =
                    Cost::of(acquire_key(class, row.need.profile.interruption(), &requested, dimensions));
                let mut offer = offers.of(pass, *ix).clone();
                offer.subtract(&overhead);
                found.push(Kind { cost, offer });
                found.len() - 1
            });
            kinds.insert(*ix, number);
        }
        let mut sorted = found.clone();
        sorted.sort_unstable();
        sorted.dedup();
        let places: Vec<usize> =
            found.iter().map(|kind| sorted.partition_point(|other| other < kind)).collect();
        kinds.values_mut().for_each(|number| *number = places[*number]);

        let shape = |unit: &Unit| Shape {
            request: offers.request(&unit.resources),
            limit: if unit.max_per_machine == 0 { u64::MAX } else { unit.max_per_machine.into() },
        };
        Some(Self {
            seat,
            ix,
            row,
            demand,
            catalog: Catalog::new(demand.units.iter().map(shape).collect(), sorted),
            kinds,
            overhead,
            left: demand.units.iter().map(|unit| unit.count).collect(),
            leader: number,
            domain: None,
            outcome: 0,
        })
    }

    pub(super) fn is_served(&self) -> bool {
        self.left.iter().all(|pods| *pods == 0)
    }

    pub(super) fn is_replacement(&self) -> bool {
        self.demand.max_effective_cost.is_some()
    }

    pub(super) fn is_gang(&self) -> bool {
        self.row.need.profile.same().is_some()
    }

    /// Whether the pods of a unit request an extended resource.
    pub(super) fn needs_device(&self, unit: usize) -> bool {
        self.demand.units[unit].resources.iter().any(|(name, _)| is_extended(name.as_str()))
    }
}
