//! Scale-down keeps a soft spread or a preferred anti-affinity that is met, so the estimate requires those.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_operator::placement::PodSpec;

use super::groups::Today;

/// For each workload, and each topology key of its preferences: the most and the fewest of its pods in one domain.
pub(super) struct Preferences<'a>(BTreeMap<(&'a str, &'a str), (u32, u32)>);

impl<'a> Preferences<'a> {
    pub(super) fn of(today: &Today<'a>) -> Self {
        let mut counts: BTreeMap<(&str, &str), BTreeMap<&str, u32>> = BTreeMap::new();
        for (pod, node) in &today.pods {
            let spec = &pod.workload.spec;
            let spread = spec.preferred_spread.iter().map(|one| &*one.topology_key);
            let mut keys = Vec::from_iter(
                spread.chain(spec.preferred_anti_affinity.iter().map(|one| &*one.topology_key)),
            );
            keys.sort_unstable();
            keys.dedup();
            for (key, domain) in keys.into_iter().filter_map(|key| Some((key, node.labels.get(key)?))) {
                *counts.entry((&pod.workload.name, key)).or_default().entry(domain).or_default() += 1;
            }
        }
        let mut domains = BTreeMap::new();
        let mut range = |(workload, key), own: BTreeMap<&str, u32>| {
            let all = domains.entry(key).or_insert_with(|| {
                BTreeSet::from_iter(today.nodes().filter_map(|node| node.labels.get(key))).len()
            });
            let fewest = own.values().min().filter(|_| own.len() == *all);
            ((workload, key), (own.values().max().copied().unwrap_or(0), fewest.copied().unwrap_or(0)))
        };
        Self(counts.into_iter().map(|(key, own)| range(key, own)).collect())
    }

    /// Makes the preferences of a workload's pod that are met today required.
    pub(super) fn require(&self, workload: &str, spec: &mut PodSpec) {
        let range = |key: &str| self.0.get(&(workload, key)).copied();
        let spread = spec.preferred_spread.extract_if(.., |one| {
            range(&one.topology_key).is_some_and(|(most, fewest)| most - fewest <= one.max_skew)
        });
        spec.spread.extend(spread);
        let terms = (spec.preferred_anti_affinity)
            .extract_if(.., |one| range(&one.topology_key).is_some_and(|(most, _)| most == 1));
        spec.anti_affinity.extend(terms);
    }
}
