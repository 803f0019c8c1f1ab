//! Caches the capacity hints sent to each cluster, and the machine classes that meet each requirement.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::available_capacity_update::Confidence;
use bigfleet_types::{ClusterId, Fingerprint, NanoDollars, PenaltyBucket, Profile, Requirement, UnixNanos};

use crate::control::state::inventory::capacity_counts::{CapacityCounts, Class};
use crate::providers::NameSet;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CapacityHint {
    pub(crate) count: u32,
    pub(crate) confidence: Confidence,
    pub(crate) cost: NanoDollars,
}

impl CapacityHint {
    /// Whether the change is worth a write in every cluster that asks for the profile. In a large fleet the
    /// count changes with every bind, so it has to move by more than a tenth.
    pub(crate) fn differs_from(self, before: Self) -> bool {
        (self.confidence, self.cost) != (before.confidence, before.cost)
            || self.count.abs_diff(before.count) > self.count.max(before.count) / 10
    }
}

/// A profile, the providers that a cluster uses, and its [`CapacityCounts::scope`].
pub(crate) type HintKey = (Fingerprint, NameSet, Option<ClusterId>);

/// A cluster's sent hints are dropped when its session ends.
#[derive(Debug, Default)]
pub(crate) struct SentHints {
    pub(crate) sent: BTreeMap<ClusterId, BTreeMap<Fingerprint, (CapacityHint, UnixNanos)>>,
    pub(crate) matching: Matching,
    /// The hints that clusters share, each with the time and the cycle in which it was computed.
    pub(crate) computed: BTreeMap<HintKey, (CapacityHint, UnixNanos, u64)>,
    /// Clusters that connected or changed their demand since the last cycle.
    pub(crate) stale: BTreeSet<ClusterId>,
}

/// By requirement, because profiles share most of theirs: the first class that has not been tested, and the earlier ones
/// that meet it, in order.
#[derive(Debug, Default)]
pub(crate) struct Matching(BTreeMap<Requirement, (usize, Vec<usize>)>);

impl Matching {
    /// The classes that a profile matches.
    pub(crate) fn classes<'a>(
        &'a mut self,
        profile: &Profile,
        counts: &'a CapacityCounts,
    ) -> impl Iterator<Item = &'a Class> + use<'a> {
        for requirement in profile.requirements() {
            let (seen, numbers) = self.0.entry(requirement.clone()).or_default();
            if *seen < counts.next() {
                let alone = Profile::new(
                    vec![requirement.clone()],
                    Vec::new(),
                    0,
                    PenaltyBucket::ZERO,
                    PenaltyBucket::ZERO,
                );
                let new = counts.from(std::mem::replace(seen, counts.next()));
                numbers.retain(|number| counts.class(*number).is_some());
                numbers.extend(
                    new.filter(|(_, class)| bigfleet_engine::matches(&alone, &class.sample))
                        .map(|(number, _)| number),
                );
            }
        }
        let mut lists = Vec::from_iter(profile.requirements().iter().map(|one| &self.0[one].1));
        lists.sort_by_key(|numbers| Reverse(numbers.len()));
        let shortest = lists.pop();
        let all = counts.from(0).take_while(move |_| shortest.is_none()).map(|(_, class)| class);
        let common = shortest
            .into_iter()
            .flatten()
            .filter(move |number| lists.iter().all(|list| list.binary_search(number).is_ok()));
        all.chain(common.filter_map(|number| counts.class(*number)))
    }

    /// Drops all other requirements.
    pub(crate) fn keep(&mut self, demanded: &BTreeSet<&Requirement>) {
        self.0.retain(|requirement, _| demanded.contains(requirement));
    }
}

impl SentHints {
    /// Has the next cycle recompute the cluster's hints.
    pub(crate) fn refresh(&mut self, cluster: &ClusterId) {
        self.stale.insert(cluster.clone());
    }

    /// Drops the cluster's sent hints, so that its next session receives all of them.
    pub(crate) fn forget(&mut self, cluster: &ClusterId) {
        self.sent.remove(cluster);
    }
}
