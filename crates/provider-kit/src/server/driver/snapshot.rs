//! What one listing says about each launch, together with what earlier listings said about the hosts that it lacks.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use bigfleet_types::MachineId;

use crate::single_use::{Host, HostState, tags};

/// The provider's hosts by launch.
pub(super) struct Snapshot {
    pub(super) began: Instant,
    /// A launch has several hosts only if the platform ignored its idempotency key. Terminated ones come last.
    pub(super) listed: HashMap<String, Vec<Host>>,
    /// The launches of bound machines that have no host in `listed`.
    absent: HashMap<String, Absence>,
    /// The machine of each host that has one, by host id.
    pub(super) machines: HashMap<String, MachineId>,
}

struct Absence {
    /// The hosts as they were last listed; empty if this process has never seen one.
    last: Vec<Host>,
    cause: Cause,
}

enum Cause {
    /// The platform could not list the machine's zone, node class or cluster, for this reason.
    Unlisted(String),
    /// Every listing from `since` on should have shown the host.
    Omitted { since: Instant, is_repeated: bool },
}

pub(super) fn is_ending(host: &Host) -> bool {
    matches!(host.state, HostState::Terminating | HostState::Terminated)
}

/// Whether pods may be running on the host.
pub(super) fn has_joined(host: &Host) -> bool {
    matches!(host.state, HostState::Ready | HostState::Leaving)
        || (host.state == HostState::Starting && host.has_node)
}

impl Snapshot {
    pub(super) fn new(began: Instant, mut hosts: Vec<Host>) -> Self {
        hosts.sort_by_cached_key(|host| (host.state == HostState::Terminated, host.id.clone()));
        let mut listed = HashMap::<String, Vec<Host>>::new();
        for mut host in hosts {
            if host.state == HostState::Ready && host.reference.is_empty() {
                host.reference.clone_from(&host.id);
            }
            listed.entry(host.tag(tags::OPERATION).to_owned()).or_default().push(host);
        }
        Self { began, listed, absent: HashMap::new(), machines: HashMap::new() }
    }

    /// Records that `launch` has no listed host. `unlisted` is the reason if this listing could not have shown one.
    pub(super) fn note_absence(&mut self, launch: &str, unlisted: Option<&str>, previous: &Self) {
        let cause = match (unlisted, previous.absent.get(launch).map(|absence| &absence.cause)) {
            (Some(reason), _) => Cause::Unlisted(reason.to_owned()),
            (None, Some(&Cause::Omitted { since, .. })) => Cause::Omitted { since, is_repeated: true },
            (None, _) => Cause::Omitted { since: self.began, is_repeated: false },
        };
        self.absent.insert(launch.to_owned(), Absence { last: previous.last_known(launch).to_vec(), cause });
    }

    /// The hosts of `launch` in the latest listing that had any.
    pub(super) fn last_known(&self, launch: &str) -> &[Host] {
        let earlier = || self.absent.get(launch).map(|absence| &absence.last);
        self.listed.get(launch).or_else(earlier).map_or(&[], Vec::as_slice)
    }

    /// Why the hosts of `launch` could not be listed.
    pub(super) fn unlisted(&self, launch: &str) -> Option<&str> {
        match &self.absent.get(launch)?.cause {
            Cause::Unlisted(reason) => Some(reason),
            Cause::Omitted { .. } => None,
        }
    }

    /// Whether to believe that the unlisted `launch` has no host. One omission suffices for a host that was about to
    /// end. Any other must be missing from at least two listings, over `lag`.
    pub(super) fn confirms_absence(&self, launch: &str, is_terminating: bool, lag: Duration) -> bool {
        let Some(Absence { last, cause }) = self.absent.get(launch) else {
            // Its machine has been released.
            return true;
        };
        let Cause::Omitted { since, is_repeated } = *cause else { return false };
        let was_ending = is_terminating
            || (!last.is_empty()
                && last.iter().all(|host| is_ending(host) || host.state == HostState::Leaving));
        was_ending || (is_repeated && self.began >= since + lag)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::single_use::Tags;

    #[derive(Clone, Copy)]
    enum Seen {
        As(HostState),
        Omitted,
        Unlisted,
    }

    /// Whether the host counts as gone after these listings, which are a minute apart.
    fn is_gone(listings: &[Seen], lag_minutes: u64) -> bool {
        let mut snapshot = Snapshot::new(Instant::now(), Vec::new());
        let tags = Tags::from([(tags::OPERATION.to_owned(), "op".to_owned())]);
        for seen in listings {
            let began = snapshot.began + Duration::from_secs(60);
            let mut next = Snapshot::new(began, Vec::new());
            match seen {
                Seen::As(state) => next = Snapshot::new(began, vec![Host::new("h", *state, tags.clone())]),
                Seen::Omitted => next.note_absence("op", None, &snapshot),
                Seen::Unlisted => next.note_absence("op", Some("down"), &snapshot),
            }
            snapshot = next;
        }
        snapshot.confirms_absence("op", false, Duration::from_secs(60 * lag_minutes))
    }

    #[test]
    fn a_loss_needs_two_listings_and_the_whole_lag() {
        let (ready, omitted) = (Seen::As(HostState::Ready), Seen::Omitted);
        assert!(!is_gone(&[ready, omitted], 0));
        assert!(is_gone(&[ready, omitted, omitted], 0));
        assert!(!is_gone(&[ready, omitted, omitted], 2));
        assert!(is_gone(&[ready, omitted, omitted, omitted], 2));
        assert!(!is_gone(&[omitted, omitted, ready, omitted, omitted], 2));
        assert!(!is_gone(&[omitted, omitted, Seen::Unlisted, omitted], 2));
    }

    #[test]
    fn a_host_that_was_ending_is_gone_once_a_listing_that_covers_it_omits_it() {
        let ending = Seen::As(HostState::Terminating);
        assert!(is_gone(&[ending, Seen::Omitted], 2));
        assert!(!is_gone(&[ending, Seen::Unlisted, Seen::Unlisted], 0));
        assert!(is_gone(&[ending, Seen::Unlisted, Seen::Omitted], 2));
    }
}
