//! Reads a finished packing: the machines that each job claims and acquires, and the result for each unit.

use std::sync::Arc;

use bigfleet_types::{ResourceName, Resources};

use super::bin::{Bin, Load};
use super::cluster::Cluster;
use super::job::Job;
use super::offer::PODS;
use super::tier::Tier;
use crate::base::hash::Map;
use crate::base::index::{ClassIx, Slot};
use crate::model::decision::{Packing, Placed, UnitPacking, Unserved};
use crate::model::resource_vector::ResourceVector;
use crate::pass::Pass;

/// The machines that a row claims in allocation.
#[derive(Debug, Default)]
pub(crate) struct Machines {
    /// Machines of its cluster.
    pub(crate) joining: Vec<Slot>,
    /// Pooled machines that get no action.
    pub(crate) shared: Vec<Slot>,
    /// Machines to bootstrap or provision.
    pub(crate) acquired: Vec<Slot>,
    pub(crate) drains: Vec<Slot>,
}

/// The result of packing one row.
pub(crate) struct Packed {
    /// The index of its outcome.
    pub(crate) outcome: usize,
    pub(crate) packing: Packing,
    /// The requests of its unserved pods; a pod without requests counts as one `pods`.
    pub(crate) unserved: Resources,
    /// The classes that hold one of these pods.
    pub(crate) suitable: Vec<ClassIx>,
    pub(crate) domain: Option<Arc<str>>,
}

impl Cluster<'_> {
    /// The machines of each job.
    pub(super) fn machines(&self) -> Vec<Machines> {
        let needs_device = |load: &Load| self.jobs[load.job].needs_device(load.unit);
        let has_device_pods = |bin: &Bin, leader: usize| {
            bin.loads.iter().any(|load| self.jobs[load.job].leader == leader && needs_device(load))
        };
        // The scheduler fills whichever node is Ready first. If that were a device machine, pods that need no
        // device would take the room of those that do, so it is acquired only once the other machines of the
        // row or gang are reported. A cluster without a node report would wait for ever. The pods of an atomic
        // group start only when all of its nodes are Ready.
        let mut devices_wait = vec![false; self.jobs.len()];
        for bin in &self.bins {
            for leader in bin.loads.iter().map(|load| self.jobs[load.job].leader) {
                devices_wait[leader] |= self.offers.has_report()
                    && !self.jobs[leader].demand.atomic
                    && !has_device_pods(bin, leader);
            }
        }
        let mut all: Vec<Machines> = self.jobs.iter().map(|_| Machines::default()).collect();
        for bin in &self.bins {
            let (leader, machines) = (self.jobs[bin.owner].leader, &mut all[bin.owner]);
            let list = match bin.tier {
                Tier::Joining | Tier::Borrowed => &mut machines.joining,
                Tier::Draining | Tier::Victim => &mut machines.drains,
                Tier::Unowned => &mut machines.shared,
                _ if devices_wait[leader] && has_device_pods(bin, leader) => &mut machines.shared,
                Tier::Idle | Tier::Speculative => &mut machines.acquired,
            };
            list.push(bin.slot);
        }
        all
    }

    pub(super) fn results(&self, pass: &Pass<'_>) -> impl Iterator<Item = Packed> {
        let mut units: Vec<Vec<UnitPacking>> =
            self.jobs.iter().map(|job| (0..job.left.len()).map(|at| self.unit(job, at)).collect()).collect();
        let mut bins: Vec<&Bin> = self.bins.iter().collect();
        bins.sort_unstable_by_key(|bin| pass.fleet.rank(bin.slot));
        for bin in bins {
            let (machine, preempted) = (pass.fleet.ids.id(bin.slot), bin.is_preempted());
            for Load { job, unit, pods } in bin.loads.iter().copied() {
                units[job][unit].machines.push(Placed { machine: machine.clone(), pods, preempted });
            }
        }
        self.jobs.iter().zip(units).map(move |(job, units)| {
            let suitable = job.classes().filter(|(_, kind)| job.is_helped_by(*kind));
            Packed {
                outcome: job.outcome,
                unserved: units.iter().fold(Resources::EMPTY, add_unserved),
                suitable: if !job.catalog.is_any_possible(&job.left) {
                    Vec::new()
                } else {
                    suitable.map(|(class, _)| class).collect()
                },
                packing: Packing { key: job.row.key(pass.symbols), units },
                domain: job.domain.clone(),
            }
        })
    }

    /// The result for one unit, without its machines.
    fn unit(&self, job: &Job<'_>, at: usize) -> UnitPacking {
        let (unit, kinds) = (job.demand.units[at].clone(), &job.catalog.kinds);
        let reason = (job.left[at] > 0).then(|| match () {
            () if kinds.all.is_empty() => Unserved::NoMatchingMachine,
            () if !job.catalog.is_possible(at) => Unserved::TooLarge,
            () if job.is_replacement() && !job.demand.headroom => Unserved::TooExpensive,
            () if job.shares_domain() => Unserved::NoDomain,
            () => Unserved::OutOfCapacity,
        });
        let mut largest = Resources::EMPTY;
        if reason == Some(Unserved::TooLarge) {
            let mut amounts = ResourceVector::default();
            kinds.roots.iter().for_each(|kind| amounts.raise(&kinds.all[*kind].offer));
            largest = self.offers.resources(&amounts, &unit.resources);
        }
        UnitPacking { unit, unserved: job.left[at], reason, largest, machines: Vec::new() }
    }
}

fn add_unserved(sum: Resources, UnitPacking { unit, unserved, .. }: &UnitPacking) -> Resources {
    match i64::try_from(*unserved).unwrap_or(i64::MAX) {
        0 => sum,
        pods if unit.resources.is_empty() => {
            sum.add(&Resources::from_amounts([(ResourceName::new(PODS), pods)]))
        }
        pods => sum.add(&unit.resources.scale(pods)),
    }
}

/// The parts of a row's packing that an explanation needs.
pub(crate) struct Footprint {
    /// The machines with pods of the row, whichever row claims them.
    pub(crate) machines: Vec<Slot>,
    /// The classes that hold one of its pods, and whether they hold one that is unserved.
    pub(crate) classes: Map<ClassIx, bool>,
}
