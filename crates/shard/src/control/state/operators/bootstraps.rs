//! Back-offs for bootstrap requests: for an operator that does not answer, and for a profile that it refuses.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{ClusterId, Fingerprint, UnixNanos};

use crate::control::state::backoff::Backoff;
use crate::control::state::obstacle::shortened;

pub(crate) const SILENT_LIMIT: u32 = 3;

const LONGEST_REFUSAL: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
struct Silence {
    in_a_row: u32,
    pause: Option<Backoff>,
}

/// An operator's refusal to bootstrap a profile.
#[derive(Debug)]
struct Refusal {
    pause: Backoff,
    reason: Arc<str>,
}

/// The back-offs of bootstrap requests.
#[derive(Debug, Default)]
pub(crate) struct Bootstraps {
    silent: BTreeMap<ClusterId, Silence>,
    refused: BTreeMap<(ClusterId, Fingerprint), Refusal>,
}

impl Bootstraps {
    /// Ends the cluster's back-off. Call it for any answer, including an error.
    pub(crate) fn answered(&mut self, cluster: &ClusterId) {
        self.silent.remove(cluster);
    }

    pub(crate) fn silent(&mut self, cluster: &ClusterId, now: UnixNanos) -> Option<UnixNanos> {
        let silence = self.silent.entry(cluster.clone()).or_default();
        silence.in_a_row = silence.in_a_row.saturating_add(1);
        if silence.in_a_row < SILENT_LIMIT || silence.pause.is_some_and(|pause| pause.until > now) {
            return None;
        }
        let pause = Backoff::next(silence.pause, now, Duration::from_secs(5), Duration::from_secs(60));
        silence.pause = Some(pause);
        Some(pause.until)
    }

    pub(crate) fn refuse(
        &mut self,
        cluster: &ClusterId,
        fingerprint: Fingerprint,
        now: UnixNanos,
        reason: &str,
    ) -> UnixNanos {
        let key = (cluster.clone(), fingerprint);
        // An old refusal does not lengthen the back-off.
        let before = self.refused.get(&key).map(|refusal| refusal.pause);
        let before = before.filter(|before| now.since(before.until) < LONGEST_REFUSAL);
        if let Some(before) = before.filter(|before| before.until > now) {
            return before.until;
        }
        let pause = Backoff::next(before, now, Duration::from_secs(60), LONGEST_REFUSAL);
        let reason = shortened(reason).into();
        self.refused.insert(key, Refusal { pause, reason });
        pause.until
    }

    /// Forgets the cluster's refusals of profiles that are not in `asked`.
    pub(crate) fn demanded<V>(&mut self, cluster: &ClusterId, asked: &BTreeMap<Fingerprint, V>) {
        if !self.refused.is_empty() {
            self.refused
                .retain(|(known, fingerprint), _| known != cluster || asked.contains_key(fingerprint));
        }
    }

    /// Why the operator refused to bootstrap the profile when it was last asked. Known until it accepts.
    pub(crate) fn refusal(&self, cluster: &ClusterId, fingerprint: Fingerprint) -> Option<&Arc<str>> {
        self.refused.get(&(cluster.clone(), fingerprint)).map(|refusal| &refusal.reason)
    }

    pub(crate) fn accepted(&mut self, cluster: &ClusterId, fingerprint: Fingerprint) {
        self.refused.remove(&(cluster.clone(), fingerprint));
    }

    /// Whether the cluster's operator has left several requests in a row unanswered.
    pub(crate) fn is_silent(&self, cluster: &ClusterId) -> bool {
        self.silent.get(cluster).is_some_and(|silence| silence.pause.is_some())
    }

    /// Whether bootstrap requests to the cluster's operator are backed off.
    pub(crate) fn is_paused(&self, cluster: &ClusterId, now: UnixNanos) -> bool {
        let pause = self.silent.get(cluster).and_then(|silence| silence.pause);
        pause.is_some_and(|pause| pause.until > now)
    }

    /// Whether the profile is backed off after a refusal.
    pub(crate) fn is_refused(&self, cluster: &ClusterId, fingerprint: Fingerprint, now: UnixNanos) -> bool {
        self.refused.get(&(cluster.clone(), fingerprint)).is_some_and(|refusal| refusal.pause.until > now)
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn refusals_back_off_decay_and_go_with_the_demand() {
        let at = |s: u64| UnixNanos(0).after(Duration::from_secs(s));
        let a = ClusterId::parse("a").unwrap();
        let profile = Fingerprint::parse("00112233445566778899aabbccddeeff").unwrap();
        let mut bootstraps = Bootstraps::default();
        assert_eq!(bootstraps.refuse(&a, profile, at(0), "no"), at(60));
        assert_eq!(bootstraps.refuse(&a, profile, at(1), "no"), at(60), "one burst counts once");
        assert_eq!(bootstraps.refuse(&a, profile, at(61), "no"), at(181));
        assert!(bootstraps.is_refused(&a, profile, at(180)) && !bootstraps.is_refused(&a, profile, at(181)));
        assert!(bootstraps.refusal(&a, profile).is_some(), "on record until it is accepted");
        assert_eq!(bootstraps.refuse(&a, profile, at(181 + 600), "no"), at(181 + 660), "long ago");
        let nothing = BTreeMap::<Fingerprint, ()>::new();
        bootstraps.demanded(&ClusterId::parse("b").unwrap(), &nothing);
        assert!(bootstraps.refusal(&a, profile).is_some());
        bootstraps.demanded(&a, &nothing);
        assert!(bootstraps.refusal(&a, profile).is_none());
    }
}
