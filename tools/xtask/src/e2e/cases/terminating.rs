//! The kubelets' handling of deleted pods.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use bigfleet_case_file::KUBELET;
use bigfleet_types::duration;
use serde_json::Value;

use super::super::world::name;
use super::fields::uid;

/// The deleted pods of one cluster.
#[derive(Debug, Default)]
pub(super) struct Terminating {
    /// By pod uid: when the pod was first seen terminating.
    since: BTreeMap<String, Instant>,
    /// Uids of the pods that were deleted with less than their termination grace period.
    grace_cut: BTreeSet<String>,
}

impl Terminating {
    /// Records a pod's deletion, and returns whether its containers have stopped by `now`.
    ///
    /// They take the time in the pod's `stops-in` annotation, or else the grace period divided by `speed`.
    pub(super) fn observe(&mut self, pod: &Value, speed: u32, now: Instant) -> Result<bool> {
        let Some(grace) = pod["metadata"]["deletionGracePeriodSeconds"].as_u64() else { return Ok(false) };
        let since = *self.since.entry(uid(pod).to_owned()).or_insert(now);
        if grace == 0 {
            return Ok(false);
        }
        let grace = Duration::from_secs(grace);
        if grace < full_grace(pod) && !self.is_overdue(pod, now) {
            self.grace_cut.insert(uid(pod).to_owned());
        }
        let key = format!("{KUBELET}stops-in");
        let takes = match pod["metadata"]["annotations"][&key].as_str() {
            Some(text) => duration::parse(text).with_context(|| format!("{key} of pod {}", name(pod)))?,
            None => grace / speed,
        };
        Ok(now.duration_since(since) >= takes)
    }

    /// Whether a pod has had its whole grace period, so that ending it does no harm.
    pub(super) fn is_overdue(&self, pod: &Value, now: Instant) -> bool {
        self.since.get(uid(pod)).is_some_and(|since| now.duration_since(*since) >= full_grace(pod))
    }

    /// How many pods were deleted with less than their termination grace period.
    pub(super) fn grace_cut(&self) -> usize {
        self.grace_cut.len()
    }
}

fn full_grace(pod: &Value) -> Duration {
    Duration::from_secs(pod["spec"]["terminationGracePeriodSeconds"].as_u64().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn deleted(grace: u64, stops_in: Option<&str>) -> Value {
        let annotations = json!({"kubelet.example/stops-in": stops_in});
        json!({
            "metadata": {"uid": "u", "deletionGracePeriodSeconds": grace, "annotations": annotations},
            "spec": {"terminationGracePeriodSeconds": 30},
        })
    }

    #[test]
    fn only_the_grace_period_is_divided_by_the_speed() {
        for (stops_in, seconds) in [(None, 6), (Some("10s"), 10), (Some("1h"), 3600)] {
            let (mut pods, pod, start) = (Terminating::default(), deleted(30, stops_in), Instant::now());
            let stopped = [0, seconds - 1, seconds]
                .map(|after| pods.observe(&pod, 5, start + Duration::from_secs(after)).unwrap());
            assert_eq!(stopped, [false, false, true], "{stops_in:?}");
        }
    }

    #[test]
    fn a_grace_period_that_is_over_cannot_be_cut() {
        for (after, overdue) in [(29, false), (30, true)] {
            let (mut pods, start) = (Terminating::default(), Instant::now());
            pods.observe(&deleted(30, Some("1h")), 5, start).unwrap();
            let (hurried, now) = (deleted(1, Some("1h")), start + Duration::from_secs(after));
            pods.observe(&hurried, 5, now).unwrap();
            assert_eq!((pods.is_overdue(&hurried, now), pods.grace_cut()), (overdue, usize::from(!overdue)));
        }
    }
}
