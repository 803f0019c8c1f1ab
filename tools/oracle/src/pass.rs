//! The state of one pass (claims, deficits and victims), and the keep and acquisition orders of machines.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use bigfleet_engine::Candidate;
use bigfleet_types::{MachineState, NeedKey, StampedPenalty};

use crate::amounts::Amounts;
use crate::row::{Row, Unit};
use crate::world::World;

/// The state of one pass. Machines are numbered in the byte order of their ids, Needs in precedence order.
pub(crate) struct Pass<'w> {
    pub(crate) world: &'w World,
    pub(crate) units: Vec<Unit<'w>>,
    pub(crate) rows: Vec<Row>,
    /// The keys of all rows. A bound machine that is attributed to none of them is an orphan.
    live: BTreeSet<NeedKey>,
    /// The claiming row of each claimed machine.
    pub(crate) claims: BTreeMap<usize, usize>,
    /// One per row.
    pub(crate) progress: Vec<Progress>,
    /// Draining machines that a Need of this pass counts on.
    pub(crate) used_drains: BTreeSet<usize>,
    /// The victims of all Needs.
    pub(crate) victims: BTreeSet<usize>,
    /// Machines reserved for a gang that is moving to another domain.
    pub(crate) reserved: BTreeSet<usize>,
}

/// The progress of one Need through the phases.
#[derive(Debug, Clone, Default)]
pub(crate) struct Progress {
    /// Bound and Creating machines, in credit order.
    pub(crate) credited: Vec<usize>,
    /// Idle and Speculative machines, in the order of acquisition.
    pub(crate) acquired: Vec<usize>,
    /// The missing resources: initially the aggregate, and after Phase 1 the residual.
    pub(crate) remaining: Amounts,
    /// Whether the Need is done with Phase 1, so that round 2 skips it.
    pub(crate) settled: bool,
    /// The domain chosen for a gang.
    pub(crate) domain: Option<String>,
    pub(crate) same_satisfiable: bool,
    pub(crate) candidates: Vec<Candidate>,
    /// The Need's victims, in the order picked.
    pub(crate) victims: Vec<usize>,
    /// The deficit that remains after Phase 2, if any.
    pub(crate) unresolved: Option<Amounts>,
}

/// The sources of a Need's credit, in the order in which they are used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Part {
    OwnBound,
    Orphan,
    OwnCreating,
    Sibling,
    CreatingForUnknown,
}

impl<'w> Pass<'w> {
    pub(crate) fn new(world: &'w World, units: Vec<Unit<'w>>, rows: Vec<Row>) -> Self {
        let start = |row: &Row| Progress { remaining: row.aggregate.clone(), ..Progress::default() };
        Self {
            world,
            live: rows.iter().map(Row::key).collect(),
            progress: rows.iter().map(start).collect(),
            units,
            rows,
            claims: BTreeMap::new(),
            used_drains: BTreeSet::new(),
            victims: BTreeSet::new(),
            reserved: BTreeSet::new(),
        }
    }

    pub(crate) fn all_units(&self) -> std::ops::Range<usize> {
        0..self.units.len()
    }

    pub(crate) fn is_claimed(&self, unit: usize) -> bool {
        self.claims.contains_key(&unit)
    }

    pub(crate) fn contribution(&self, row: usize, unit: usize) -> Amounts {
        self.rows[row].contribution(&self.units[unit])
    }

    /// Returns the total contribution of `units` to a Need.
    pub(crate) fn sum(&self, row: usize, units: impl IntoIterator<Item = usize>) -> Amounts {
        units.into_iter().fold(Amounts::default(), |sum, unit| sum.add(&self.contribution(row, unit)))
    }

    /// Removes from `kept` the machines of `from` that are not needed to cover `want`, last first.
    pub(crate) fn without_surplus(
        &self,
        row: usize,
        mut kept: Vec<usize>,
        from: &[usize],
        want: &Amounts,
    ) -> Vec<usize> {
        for unit in from.iter().rev() {
            let rest: Vec<usize> = kept.iter().copied().filter(|other| other != unit).collect();
            if self.sum(row, rest.iter().copied()).covers(want) {
                kept = rest;
            }
        }
        kept
    }

    pub(crate) fn covers_floor(&self, row: usize, unit: usize) -> bool {
        self.units[unit].capacity.covers(&self.rows[row].min_unit)
    }

    /// Returns whether the machine meets the Need's requirements and holds its largest pod.
    pub(crate) fn is_suitable(&self, row: usize, unit: usize) -> bool {
        self.rows[row].matches(&self.units[unit]) && self.covers_floor(row, unit)
    }

    /// Returns whether the machine is in the given domain of a gang. Always true for a plain Need.
    pub(crate) fn is_in(&self, row: usize, unit: usize, domain: Option<&str>) -> bool {
        match (self.rows[row].same_key(), domain) {
            (Some(key), Some(domain)) => self.units[unit].domain(key) == Some(domain),
            (Some(_), None) => false,
            (None, _) => true,
        }
    }

    /// Returns the source of credit that the machine belongs to for the Need, regardless of its capacity.
    pub(crate) fn part(&self, row: usize, unit: usize) -> Option<Part> {
        let (need, unit) = (&self.rows[row], &self.units[unit]);
        if need.owns(unit) {
            let bound = unit.state() != MachineState::Creating;
            return Some(if bound { Part::OwnBound } else { Part::OwnCreating });
        }
        if unit.is_bound_to(&need.cluster) {
            let names = |key: &NeedKey| {
                key.cluster == need.cluster
                    && unit.stamp() == Some((key.fingerprint.to_string(), key.group.as_str().to_owned()))
            };
            return Some(if self.live.iter().any(names) { Part::Sibling } else { Part::Orphan });
        }
        let nobody_known = unit.state() == MachineState::Creating && unit.facts.created_for.is_none();
        nobody_known.then_some(Part::CreatingForUnknown)
    }

    /// Returns the machine's source of credit if the Need may claim it. The machine must be unclaimed and
    /// match the Need and, unless attributed to the Need, hold its largest pod.
    pub(crate) fn creditable(&self, row: usize, unit: usize) -> Option<Part> {
        let part = self.part(row, unit)?;
        let own = matches!(part, Part::OwnBound | Part::OwnCreating);
        let fits = self.rows[row].matches(&self.units[unit]) && (own || self.covers_floor(row, unit));
        (self.units[unit].facts.eligibility.creditable && !self.is_claimed(unit) && fits).then_some(part)
    }

    /// Returns the machines that can be credited to the Need, sorted by source and then in keep order.
    pub(crate) fn walk(&self, row: usize) -> Vec<usize> {
        let mut walk: Vec<(Part, KeepOrder, usize)> = self
            .all_units()
            .filter_map(|unit| Some((self.creditable(row, unit)?, self.keep_order(unit), unit)))
            .collect();
        walk.sort();
        walk.into_iter().map(|(_, _, unit)| unit).collect()
    }

    /// Orders Configured machines first, then by lower price, higher reclamation penalty and id.
    pub(crate) fn keep_order(&self, unit: usize) -> KeepOrder {
        let of = &self.units[unit];
        let late = of.state() != MachineState::Configured;
        (late, of.machine.price.nano(), Reverse(of.penalties()[1]), unit)
    }

    /// The order in which free machines are acquired. Spread domains break ties before the id.
    pub(crate) fn acquisition_order(&self, row: usize, unit: usize) -> AcquisitionOrder {
        let (need, of) = (&self.rows[row], &self.units[unit]);
        let values =
            self.spread_terms(row).into_iter().map(|term| of.domain(&term.topology_key).map(str::to_owned));
        let late = of.state() != MachineState::Idle;
        (late, need.effective_cost(of), need.unrequested_kinds(of), values.collect(), unit)
    }
}

/// (not Configured, price, reclamation penalty, id). The smallest is kept first.
pub(crate) type KeepOrder = (bool, i64, Reverse<StampedPenalty>, usize);

/// (not Idle, effective cost, unrequested kinds, domain values, id). The smallest is acquired first.
pub(crate) type AcquisitionOrder = (bool, (bool, i128), usize, Vec<Option<String>>, usize);
