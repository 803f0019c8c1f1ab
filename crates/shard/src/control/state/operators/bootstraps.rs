//! Back-offs for bootstrap requests: for an operator that does not answer, and for a profile that it refuses.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{ClusterId, Fingerprint, Machine, NeedKey, UnixNanos};

use crate::control::state::backoff::Backoff;
use crate::control::state::inventory::record::{Named, provider_of};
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
    refused: BTreeMap<Subject, Refusal>,
}

/// What a refusal applies to. A template may fail for one provider only.
pub(crate) type Subject = (ClusterId, Fingerprint, Named);

fn subject(need: &NeedKey, machine: &Machine) -> Subject {
    (need.cluster.clone(), need.fingerprint, provider_of(machine))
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
        need: &NeedKey,
        machine: &Machine,
        now: UnixNanos,
        reason: &str,
    ) -> UnixNanos {
        let key = subject(need, machine);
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
                .retain(|(known, fingerprint, _), _| known != cluster || asked.contains_key(fingerprint));
        }
    }

    /// Why the operator refused to bootstrap the profile when it was last asked. Known until it accepts.
    pub(crate) fn refusal(&self, need: &NeedKey, machine: &Machine) -> Option<&Arc<str>> {
        self.refused.get(&subject(need, machine)).map(|refusal| &refusal.reason)
    }

    pub(crate) fn accepted(&mut self, need: &NeedKey, machine: &Machine) {
        self.refused.remove(&subject(need, machine));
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

    /// The refusals that are backed off now, with their reasons.
    pub(crate) fn refusals(&self, now: UnixNanos) -> impl Iterator<Item = (&Subject, &str)> {
        let paused = self.refused.iter().filter(move |(_, refusal)| refusal.pause.until > now);
        paused.map(|(subject, refusal)| (subject, &*refusal.reason))
    }

    /// Whether the profile is backed off after a refusal.
    pub(crate) fn is_refused(&self, need: &NeedKey, machine: &Machine, now: UnixNanos) -> bool {
        self.refused.get(&subject(need, machine)).is_some_and(|refusal| refusal.pause.until > now)
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_types::{Group, MachineId, MachineState};

    use super::*;

    #[test]
    fn refusals_back_off_decay_and_go_with_the_demand() {
        let at = |s: u64| UnixNanos(0).after(Duration::from_secs(s));
        let a = ClusterId::parse("a").unwrap();
        let profile = Fingerprint::parse("00112233445566778899aabbccddeeff").unwrap();
        let key = NeedKey { cluster: a.clone(), fingerprint: profile, group: Group::NONE };
        let machine = Machine::new(MachineId::trusted("m"), MachineState::Idle);
        let mut bootstraps = Bootstraps::default();
        assert_eq!(bootstraps.refuse(&key, &machine, at(0), "no"), at(60));
        assert_eq!(bootstraps.refuse(&key, &machine, at(1), "no"), at(60), "one burst counts once");
        assert_eq!(bootstraps.refuse(&key, &machine, at(61), "no"), at(181));
        assert!(
            bootstraps.is_refused(&key, &machine, at(180)) && !bootstraps.is_refused(&key, &machine, at(181))
        );
        assert!(bootstraps.refusal(&key, &machine).is_some(), "on record until it is accepted");
        assert_eq!(bootstraps.refuse(&key, &machine, at(181 + 600), "no"), at(181 + 660), "long ago");
        let nothing = BTreeMap::<Fingerprint, ()>::new();
        bootstraps.demanded(&ClusterId::parse("b").unwrap(), &nothing);
        assert!(bootstraps.refusal(&key, &machine).is_some());
        bootstraps.demanded(&a, &nothing);
        assert!(bootstraps.refusal(&key, &machine).is_none());
    }
}
