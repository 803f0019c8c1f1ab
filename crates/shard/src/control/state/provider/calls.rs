//! Outstanding provider calls, and the queues of calls that wait to be sent.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bigfleet_types::{MachineId, UnixNanos};

use crate::control::state::config::MAX_CONCURRENT_GETS;
use crate::io::{CallId, Mutation};

/// The purpose of an outstanding call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Call {
    /// A List, with the inventory generation at its request and whether it asked for a delta.
    List { generation: u64, is_delta: bool },
    /// A Get that polls a machine in transition.
    Poll(MachineId),
    /// A Get that verifies a List record, with the inventory generation at its request.
    Recheck { id: MachineId, generation: u64 },
    /// A lifecycle call.
    Mutate { id: MachineId, is_release: bool },
}

/// A lifecycle call that waits for a free worker.
#[derive(Debug)]
pub(crate) struct ReadyCall {
    pub(crate) call: CallId,
    pub(crate) machine: MachineId,
    pub(crate) mutation: Mutation,
    /// It must not be sent after this time.
    pub(crate) latest: UnixNanos,
}

/// The outstanding calls, and the lifecycle calls that wait for a worker.
#[derive(Debug)]
pub(crate) struct Calls {
    next: u64,
    step: u64,
    open: BTreeMap<CallId, Call>,
    pub(crate) ready: VecDeque<ReadyCall>,
    mutations: usize,
    releases: usize,
}

impl Calls {
    /// The calls of the provider at `position`. Their ids are `providers` apart, so that each tells its provider.
    pub(crate) fn new(position: usize, providers: usize) -> Self {
        let (open, ready, mutations, releases) = Default::default();
        Self { next: position as u64 + 1, step: providers as u64, open, ready, mutations, releases }
    }

    /// The position of the provider that a call goes to.
    pub(crate) fn provider_of(&self, call: CallId) -> usize {
        usize::try_from(call.0.saturating_sub(1) % self.step).unwrap_or(0)
    }

    pub(crate) fn reserve(&mut self) -> CallId {
        self.next += self.step;
        CallId(self.next - self.step)
    }

    pub(crate) fn open(&mut self, call: Call) -> CallId {
        let id = self.reserve();
        self.open_as(id, call);
        id
    }

    pub(crate) fn open_as(&mut self, id: CallId, call: Call) {
        if let Call::Mutate { is_release, .. } = call {
            self.mutations += 1;
            self.releases += usize::from(is_release);
        }
        self.open.insert(id, call);
    }

    pub(crate) fn close(&mut self, id: CallId) -> Option<Call> {
        let call = self.open.remove(&id)?;
        if let Call::Mutate { is_release, .. } = call {
            self.mutations -= 1;
            self.releases -= usize::from(is_release);
        }
        Some(call)
    }

    /// The number of outstanding lifecycle calls.
    pub(crate) fn mutations(&self) -> usize {
        self.mutations
    }

    /// The number of outstanding Drains and Deletes.
    pub(crate) fn releases(&self) -> usize {
        self.releases
    }
}

/// Gets that wait until they are due and below [`MAX_CONCURRENT_GETS`].
#[derive(Debug, Default)]
pub(crate) struct Gets {
    polls: BTreeSet<(UnixNanos, MachineId)>,
    rechecks: BTreeSet<MachineId>,
    in_progress: usize,
}

impl Gets {
    pub(crate) fn poll(&mut self, at: UnixNanos, id: MachineId) {
        self.polls.insert((at, id));
    }

    pub(crate) fn recheck(&mut self, id: MachineId) {
        self.rechecks.insert(id);
    }

    /// A Get came back.
    pub(crate) fn done(&mut self) {
        self.in_progress = self.in_progress.saturating_sub(1);
    }

    /// A Get is sent.
    pub(crate) fn begun(&mut self) {
        self.in_progress += 1;
    }

    /// When the next Get can be sent; `None` if none waits or too many are outstanding.
    pub(crate) fn next(&self) -> Option<UnixNanos> {
        if self.in_progress >= MAX_CONCURRENT_GETS {
            return None;
        }
        let poll = self.polls.first().map(|(at, _)| *at);
        if self.rechecks.is_empty() { poll } else { Some(UnixNanos(i64::MIN)) }
    }

    /// Takes the next Get that is due: `Ok` for a poll, which goes first, and `Err` for a recheck.
    pub(crate) fn pop(&mut self, now: UnixNanos) -> Option<Result<(UnixNanos, MachineId), MachineId>> {
        if self.in_progress >= MAX_CONCURRENT_GETS {
            return None;
        }
        if self.polls.first().is_some_and(|(at, _)| *at <= now) {
            return self.polls.pop_first().map(Ok);
        }
        self.rechecks.pop_first().map(Err)
    }
}
