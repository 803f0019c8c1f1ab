//! Converts the times that other clocks have written into Nodes and pods to this process's clock.
//!
//! A kubelet's clock may be hours off, and the API server's may differ from the operator's. A timeout that counted from such
//! a time could end pods at once, or never. So an event is dated by when this process saw it.

use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::objects::Pod;
use crate::objects::NodeStatus;

/// A time as another clock has it, and as this process has it.
#[derive(Debug, Clone, Copy)]
struct Dated {
    reported: UnixNanos,
    own: UnixNanos,
}

/// The last transitions of one Node's conditions.
#[derive(Debug, Clone, Default)]
pub(super) struct Transitions {
    /// Whether this process has seen the Node before.
    is_known: bool,
    /// With whether the Node is Ready.
    ready: Option<(bool, Dated)>,
    /// With the condition's type and status.
    conditions: Vec<(String, String, Dated)>,
}

impl Transitions {
    /// Replaces the times in a new `status` of the Node, and returns its transitions.
    pub(super) fn date(&self, now: UnixNanos, is_ready: bool, status: &mut NodeStatus) -> Self {
        let mut next = Self { is_known: true, ..Self::default() };
        // It is taken, so that a heartbeat alone does not count as a change.
        let (heartbeat, created) = (status.heartbeat.take(), status.created);
        // A condition that is older than this process has lasted until the heartbeat, whatever that clock's offset.
        let estimate = |reported: UnixNanos| {
            let lasted = heartbeat.unwrap_or(now).0.saturating_sub(reported.0);
            UnixNanos(now.0.saturating_sub(lasted)).max(created).min(now)
        };
        if let Some(reported) = status.ready_changed {
            let own = match self.ready {
                Some((was_ready, known)) if was_ready == is_ready && known.reported == reported => known.own,
                Some(_) => now,
                // No timeout that ends pods counts from this, so an estimate may survive a restart.
                None => reported.max(status.created).min(now),
            };
            status.ready_changed = Some(own);
            next.ready = Some((is_ready, Dated { reported, own }));
        }
        for (kind, state, since) in &mut status.conditions {
            let mut known = self.conditions.iter();
            let known = known.find(|one| one.0 == *kind && one.1 == *state && one.2.reported == *since);
            let own = if self.is_known { now } else { estimate(*since) };
            let dated = known.map_or(Dated { reported: *since, own }, |one| one.2);
            *since = dated.own;
            next.conditions.push((kind.clone(), state.clone(), dated));
        }
        next
    }
}

/// Replaces the times of a pod's start and of the end of its grace period. `known` is its previous version.
pub(super) fn date_pod(now: UnixNanos, known: Option<&Pod>, pod: &mut Pod) {
    pod.started = pod.started.map(|reported| match known {
        Some(known) => known.started.unwrap_or(now),
        // Counting from a restart would extend the protection of every pod.
        None => reported.max(pod.created).min(now),
    });
    if let (Some(known), Some(end), Some(grace)) = (known, pod.deletion, pod.deletion_grace_seconds) {
        let unchanged = known.deletion.filter(|_| known.deletion_grace_seconds == Some(grace));
        pod.deletion = unchanged.or(Some(end.max(now.after(Duration::from_secs(grace.into())))));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3600;

    fn at(seconds: i64) -> UnixNanos {
        UnixNanos((100 * HOUR + seconds) * 1_000_000_000)
    }

    #[test]
    fn a_condition_lasts_from_when_it_was_seen_whatever_its_clock_says() {
        for skew in [-HOUR, HOUR] {
            let mut transitions = Transitions::default().date(at(0), true, &mut NodeStatus::default());
            let mut see = |now: i64, reported: i64| {
                let conditions = vec![("KernelDeadlock".to_owned(), "True".to_owned(), at(reported + skew))];
                let mut status = NodeStatus { conditions, ..NodeStatus::default() };
                transitions = transitions.date(at(now), true, &mut status);
                status.conditions[0].2
            };
            // The third report shows that the condition has ended and begun again.
            assert_eq!([see(10, 0), see(20, 0), see(30, 25)], [at(10), at(10), at(30)]);
        }
    }

    #[test]
    fn after_a_restart_a_condition_has_lasted_until_the_hosts_last_heartbeat() {
        for skew in [-HOUR, 0, HOUR] {
            let conditions = vec![("KernelDeadlock".to_owned(), "True".to_owned(), at(100 + skew))];
            let heartbeat = Some(at(400 + skew));
            let mut status =
                NodeStatus { conditions, heartbeat, created: at(-2 * HOUR), ..NodeStatus::default() };
            Transitions::default().date(at(410), true, &mut status);
            assert_eq!((status.conditions[0].2, status.heartbeat), (at(110), None));
        }
    }

    #[test]
    fn a_node_is_ready_neither_before_its_creation_nor_in_the_future() {
        for (skew, expected) in [(-HOUR, 0), (HOUR, 10), (0, 5)] {
            let mut status =
                NodeStatus { created: at(0), ready_changed: Some(at(5 + skew)), ..NodeStatus::default() };
            Transitions::default().date(at(10), true, &mut status);
            assert_eq!(status.ready_changed, Some(at(expected)));
        }
    }

    #[test]
    fn a_pod_starts_when_that_is_seen_and_after_a_restart_no_earlier_than_its_creation() {
        let pending = Pod { created: at(0), ..Pod::default() };
        let running = Pod { started: Some(at(60 - HOUR)), ..pending.clone() };
        for (known, expected) in [(Some(&pending), 60), (None, 0)] {
            let mut pod = running.clone();
            date_pod(at(60), known, &mut pod);
            let mut later = running.clone();
            date_pod(at(90), Some(&pod), &mut later);
            assert_eq!([pod.started, later.started], [Some(at(expected)); 2]);
        }
    }

    #[test]
    fn a_pod_gets_its_whole_grace_period_if_the_api_servers_clock_is_behind() {
        let deleted =
            Pod { deletion: Some(at(300 - HOUR)), deletion_grace_seconds: Some(300), ..Pod::default() };
        let (mut pod, mut later) = (deleted.clone(), deleted);
        date_pod(at(0), Some(&Pod::default()), &mut pod);
        date_pod(at(100), Some(&pod), &mut later);
        assert_eq!([pod.deletion, later.deletion], [Some(at(300)); 2]);
    }
}
