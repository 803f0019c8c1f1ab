//! What is due when, and which answer belongs to what.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bigfleet_types::{MachineId, UnixNanos};

use crate::control::state::config::MAX_CONCURRENT_GETS;
use crate::io::{CallId, Mutation};

/// What a call to the provider was for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Call {
    /// A List, the local generation when it was asked for, and whether it asked for changes only.
    List { generation: u64, is_delta: bool },
    /// The Get of a watch.
    Poll(MachineId),
    /// A Get to see for ourselves, and the local generation when it was asked for.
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

/// Calls on their way.
#[derive(Debug, Default)]
pub(crate) struct Calls {
    last: u64,
    open: BTreeMap<CallId, Call>,
    pub(crate) ready: VecDeque<ReadyCall>,
    mutations: usize,
    releases: usize,
}

impl Calls {
    pub(crate) fn reserve(&mut self) -> CallId {
        self.last += 1;
        CallId(self.last)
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

    /// Lifecycle calls at the provider.
    pub(crate) fn mutations(&self) -> usize {
        self.mutations
    }

    /// Of those, Drains and Deletes.
    pub(crate) fn releases(&self) -> usize {
        self.releases
    }
}

/// Gets that wait for their time or for a free place.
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

    /// When there is something to ask, if there is a free place.
    pub(crate) fn next(&self) -> Option<UnixNanos> {
        if self.in_progress >= MAX_CONCURRENT_GETS {
            return None;
        }
        let poll = self.polls.first().map(|(at, _)| *at);
        if self.rechecks.is_empty() { poll } else { Some(UnixNanos(i64::MIN)) }
    }

    /// The next one to ask, watches first. `Err` holds a recheck.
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
