//! A plan: machines for some pods, as kinds and counts.

use smallvec::SmallVec;

/// Numbers of pods, by shape.
pub(super) type Pods = SmallVec<u64, 4>;

/// The pods of one machine: distinct shapes with their positive numbers.
pub(super) type Fill = SmallVec<(usize, u64), 4>;

/// Machines of one kind that each hold the same pods.
#[derive(Debug, Clone)]
pub(super) struct Batch {
    pub(super) kind: usize,
    pub(super) machines: u64,
    pub(super) pods: Fill,
}

/// Machines for some pods.
#[derive(Debug, Clone)]
pub(super) struct Plan {
    pub(super) batches: Vec<Batch>,
    /// The pods without a machine.
    pub(super) left: Pods,
}

impl Plan {
    /// No machine for any pod.
    pub(super) fn none(pods: &[u64]) -> Self {
        Self { batches: Vec::new(), left: pods.into() }
    }

    pub(super) fn unserved(&self) -> u128 {
        self.left.iter().map(|pods| u128::from(*pods)).sum()
    }

    pub(super) fn machines(&self) -> u64 {
        self.batches.iter().map(|batch| batch.machines).sum()
    }

    /// By kind: how many machines it takes.
    pub(super) fn used(&self, kinds: usize) -> Vec<u64> {
        let mut used = vec![0; kinds];
        self.batches.iter().for_each(|batch| used[batch.kind] += batch.machines);
        used
    }

    pub(super) fn push(&mut self, batch: Batch) {
        batch.pods.iter().for_each(|(shape, pods)| self.left[*shape] -= pods * batch.machines);
        self.batches.push(batch);
    }

    /// Takes some machines out of a batch, and the batch itself with its last machine.
    pub(super) fn remove(&mut self, at: usize, machines: u64) -> Batch {
        self.batches[at].machines -= machines;
        let batch =
            if self.batches[at].machines == 0 { self.batches.remove(at) } else { self.batches[at].clone() };
        batch.pods.iter().for_each(|(shape, pods)| self.left[*shape] += pods * machines);
        Batch { machines, ..batch }
    }

    /// How many machines can be filled with these pods.
    pub(super) fn repeats(&self, pods: &Fill) -> u64 {
        pods.iter().map(|(shape, pods)| self.left[*shape] / pods).min().unwrap_or(0)
    }
}
