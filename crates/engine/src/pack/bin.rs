//! One machine of a packing and the pods planned for it.

use smallvec::SmallVec;

use super::job::Job;
use super::pools::PoolTag;
use super::tier::Tier;
use crate::base::index::{ClassIx, Slot};
use crate::model::resource_vector::ResourceVector;

/// Pods of one unit of one job of the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Load {
    pub(super) job: usize,
    pub(super) unit: usize,
    pub(super) pods: u64,
}

/// A machine with pods.
#[derive(Debug, Clone)]
pub(super) struct Bin {
    pub(super) slot: Slot,
    pub(super) class: ClassIx,
    pub(super) tier: Tier,
    /// The job that took it.
    pub(super) owner: usize,
    /// The offer less all pods. DaemonSets run once per machine, so only the largest overhead of its jobs
    /// counts.
    room: ResourceVector,
    overhead: ResourceVector,
    pool: PoolTag,
    pub(super) loads: SmallVec<Load, 2>,
}

impl Bin {
    pub(super) fn new(slot: Slot, class: ClassIx, tier: Tier, owner: usize, offer: ResourceVector) -> Self {
        let (overhead, pool, loads) = Default::default();
        Self { slot, class, tier, owner, room: offer, overhead, pool, loads }
    }

    pub(super) fn in_pool(self, pool: PoolTag) -> Self {
        Self { pool, ..self }
    }

    /// The same pods on another machine; `None` unless it suits and holds them all.
    pub(super) fn moved(
        &self,
        slot: Slot,
        class: ClassIx,
        offer: &ResourceVector,
        jobs: &[Job<'_>],
    ) -> Option<Self> {
        let mut bin = Self::new(slot, class, self.tier, self.owner, offer.clone()).in_pool(self.pool);
        for Load { job, unit, pods } in self.loads.iter().copied() {
            if jobs[job].kind(class).is_none() || bin.take(job, &jobs[job], unit, pods) < pods {
                return None;
            }
        }
        Some(bin)
    }

    /// Whether the machine first has to leave another cluster.
    pub(super) fn is_preempted(&self) -> bool {
        self.tier >= Tier::Draining
    }

    /// A quick test for whether an unserved pod of a job may fit. [`Self::take`] decides.
    pub(super) fn may_help(&self, job: &Job<'_>) -> bool {
        let mut shapes = job.catalog.shapes.iter().zip(&job.left);
        job.kind(self.class).is_some()
            && self.pool.shares_with(job.pool)
            && shapes.any(|(shape, left)| *left > 0 && self.room.covers(&shape.request))
    }

    /// Adds up to `pods` pods of a unit and returns how many fit. `number` is the job's number.
    pub(super) fn take(&mut self, number: usize, job: &Job<'_>, unit: usize, pods: u64) -> u64 {
        let shape = &job.catalog.shapes[unit];
        if pods == 0 || !self.pool.shares_with(job.pool) || !self.room.covers(&shape.request) {
            return 0;
        }
        let (mut overhead, mut free) = (self.overhead.clone(), self.room.clone());
        overhead.raise(job.overhead(self.class));
        free.subtract(&overhead);
        let known = self.loads.iter().position(|load| (load.job, load.unit) == (number, unit));
        let pods = pods.min(shape.fit(&free)).min(shape.limit - known.map_or(0, |at| self.loads[at].pods));
        if pods > 0 {
            shape.occupy(&mut self.room, pods);
            (self.overhead, self.pool) = (overhead, self.pool.or(job.pool));
            match known {
                Some(at) => self.loads[at].pods += pods,
                None => self.loads.push(Load { job: number, unit, pods }),
            }
        }
        pods
    }
}
