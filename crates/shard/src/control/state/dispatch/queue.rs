//! The action queue: actions that are decided and not yet started. Every cycle replaces its content.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bigfleet_engine::{Action, ActionKind};
use bigfleet_types::{ClusterId, MachineId};

use crate::control::state::inventory::operation::Work;

/// Identifies an action across cycles.
pub type WorkKey = (MachineId, ActionKind, Option<ClusterId>);

pub(crate) fn work_key(action: &Action) -> WorkKey {
    (action.machine.clone(), action.kind, action.cluster.clone())
}

/// The action queue. Each provider has its own part, so that none waits for another.
#[derive(Debug, Default)]
pub(crate) struct Queue {
    by_provider: Vec<ProviderQueue>,
    /// The provider whose action starts next.
    pub(crate) turn: usize,
}

impl Queue {
    /// Replaces all actions by those of a cycle, in its order. Each comes with the position of its provider.
    pub(crate) fn replace(&mut self, works: impl Iterator<Item = (usize, Work)>) {
        self.clear();
        for (provider, work) in works {
            self.of(provider).push(work);
        }
    }

    pub(crate) fn of(&mut self, provider: usize) -> &mut ProviderQueue {
        self.by_provider.resize_with(self.by_provider.len().max(provider + 1), ProviderQueue::default);
        &mut self.by_provider[provider]
    }

    pub(crate) fn clear(&mut self) {
        self.by_provider.iter_mut().for_each(ProviderQueue::clear);
    }

    pub(crate) fn len(&self) -> usize {
        self.by_provider.iter().map(ProviderQueue::len).sum()
    }

    /// Makes the cluster's parked actions eligible again, after its operator has answered a request.
    pub(crate) fn resume(&mut self, cluster: &ClusterId) {
        self.by_provider.iter_mut().for_each(|queue| queue.resume(cluster));
    }
}

#[derive(Debug, Default)]
pub(crate) struct ProviderQueue {
    preempts: KindQueue,
    acquisitions: KindQueue,
    releases: KindQueue,
    /// Whether the previous action was a release. Releases alternate with other actions.
    after_release: bool,
}

/// Actions of one kind in the engine's order. Those of a cluster whose operator is busy are parked, so that
/// taking an action never searches the queue.
#[derive(Debug, Default)]
struct KindQueue {
    waiting: VecDeque<Work>,
    /// By cluster, each with its original position. All of them precede `waiting`.
    parked: BTreeMap<ClusterId, VecDeque<(u64, Work)>>,
    /// Parked clusters whose operator has answered since, by the position of their first action.
    resumed: BTreeSet<(u64, ClusterId)>,
    position: u64,
    len: usize,
}

impl KindQueue {
    fn next(&mut self, is_busy: impl Fn(&ClusterId) -> bool) -> Option<Work> {
        while let Some((_, cluster)) = self.resumed.pop_first() {
            let Some(parked) = self.parked.get_mut(&cluster).filter(|_| !is_busy(&cluster)) else { continue };
            let Some((_, work)) = parked.pop_front() else { continue };
            self.resume(&cluster);
            self.len -= 1;
            return Some(work);
        }
        while let Some(work) = self.waiting.pop_front() {
            self.position += 1;
            match work.action.cluster.as_ref().filter(|cluster| is_busy(cluster)) {
                Some(cluster) => {
                    self.parked.entry(cluster.clone()).or_default().push_back((self.position, work))
                }
                None => {
                    self.len -= 1;
                    return Some(work);
                }
            }
        }
        None
    }

    fn resume(&mut self, cluster: &ClusterId) {
        if let Some((position, _)) = self.parked.get(cluster).and_then(VecDeque::front) {
            self.resumed.insert((*position, cluster.clone()));
        }
    }
}

impl ProviderQueue {
    fn push(&mut self, work: Work) {
        let queue = match work.kind() {
            ActionKind::Preempt => &mut self.preempts,
            ActionKind::Bootstrap | ActionKind::Provision => &mut self.acquisitions,
            ActionKind::Reclaim | ActionKind::Delete => &mut self.releases,
        };
        queue.waiting.push_back(work);
        queue.len += 1;
    }

    pub(crate) fn clear(&mut self) {
        *self = Self { after_release: self.after_release, ..Self::default() };
    }

    pub(crate) fn len(&self) -> usize {
        self.preempts.len + self.acquisitions.len + self.releases.len
    }

    fn resume(&mut self, cluster: &ClusterId) {
        [&mut self.preempts, &mut self.acquisitions, &mut self.releases]
            .into_iter()
            .for_each(|queue| queue.resume(cluster));
    }

    /// Takes the next action: Preempts, then acquisitions in the order of their Needs. While `releases_first`
    /// holds, releases alternate with them. `is_busy` tells whether an action of a kind must wait for a
    /// cluster's operator.
    pub(crate) fn next(
        &mut self,
        releases_first: bool,
        is_busy: impl Fn(ActionKind, &ClusterId) -> bool,
    ) -> Option<Work> {
        let take = |queue: &mut KindQueue, kind| queue.next(|cluster| is_busy(kind, cluster));
        let others = self.preempts.len + self.acquisitions.len > 0;
        if releases_first
            && !(others && self.after_release)
            && let Some(release) = take(&mut self.releases, ActionKind::Reclaim)
        {
            self.after_release = true;
            return Some(release);
        }
        self.after_release = false;
        take(&mut self.preempts, ActionKind::Preempt)
            .or_else(|| take(&mut self.acquisitions, ActionKind::Bootstrap))
            .or_else(|| take(&mut self.releases, ActionKind::Reclaim))
    }
}
