//! Decides who may hold a lease from the observed records and their times.

use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::Options;

/// The fields of a Lease that the election depends on.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Record {
    /// The resource version, which changes with every write.
    pub version: String,
    /// The holder's identity; empty if the lease was released.
    pub holder: String,
    /// How long the lease stays valid after a renewal; zero if unspecified.
    pub duration: Duration,
    /// How many times the holder has changed.
    pub transitions: i32,
}

/// What to do next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// There is no Lease: create it.
    Create,
    /// This process holds the lease: renew it.
    Renew,
    /// The lease is free or has expired: acquire it.
    Take,
    /// Another process holds the lease: wait.
    Wait,
}

/// One process's view of a lease.
#[derive(Debug, Clone)]
pub struct Election {
    identity: String,
    duration: Duration,
    renew_deadline: Duration,
    /// The last record that was read or written, and when it was first observed.
    observed: Option<(Record, UnixNanos)>,
    /// The start time of the last successful renewal.
    renewed: Option<UnixNanos>,
}

impl Election {
    /// Creates the state of a candidate that has not read the lease yet.
    #[must_use]
    pub fn new(options: &Options) -> Self {
        Self {
            identity: options.identity.clone(),
            duration: options.duration,
            renew_deadline: options.renew_deadline.min(options.duration),
            observed: None,
            renewed: None,
        }
    }

    /// Records the lease as read at `now`, and returns the next step.
    pub fn read(&mut self, now: UnixNanos, record: Option<Record>) -> Step {
        let Some(record) = record else {
            self.observed = None;
            return Step::Create;
        };
        let ours = record.holder == self.identity;
        let free = record.holder.is_empty();
        let since = match &self.observed {
            Some((known, since)) if *known == record => *since,
            _ => now,
        };
        // Use the lease's own duration: its holder may be configured with a longer one.
        let holds = if record.duration.is_zero() { self.duration } else { record.duration };
        let expired = now.since(since) >= holds;
        self.observed = Some((record, since));
        match () {
            () if ours => Step::Renew,
            () if free || expired => Step::Take,
            () => Step::Wait,
        }
    }

    /// Records a successful write, started at `began`, that made this process the holder.
    pub fn written(&mut self, began: UnixNanos, record: Record) {
        self.observed = Some((record, began));
        self.renewed = Some(began);
    }

    /// Whether this process may act as the leader: the lease was renewed within the renew deadline.
    #[must_use]
    pub fn leads(&self, now: UnixNanos) -> bool {
        self.renewed.is_some_and(|renewed| now.since(renewed) < self.renew_deadline)
    }

    /// How long this process may keep leading without another renewal.
    #[must_use]
    pub fn remaining(&self, now: UnixNanos) -> Duration {
        let renewed = self.renewed.map_or(self.renew_deadline, |renewed| now.since(renewed));
        self.renew_deadline.saturating_sub(renewed)
    }

    /// When this process must stop leading, unless it renews the lease.
    pub(super) fn deadline(&self) -> UnixNanos {
        self.renewed.map_or(UnixNanos(0), |renewed| renewed.after(self.renew_deadline))
    }

    /// Gives up leadership.
    pub(crate) fn resign(&mut self) {
        self.renewed = None;
    }

    /// The last observed number of holder changes, which is the leader's fencing token.
    #[must_use]
    pub fn transitions(&self) -> i32 {
        self.observed.as_ref().map_or(0, |(record, _)| record.transitions)
    }

    /// The record that was seen last.
    #[must_use]
    pub fn observed(&self) -> Option<&Record> {
        self.observed.as_ref().map(|(record, _)| record)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: Duration = Duration::from_secs(1);

    fn election(identity: &str) -> Election {
        Election::new(&Options::new("ns", "lease", identity))
    }

    fn held(by: &str, version: u32) -> Record {
        Record { version: version.to_string(), holder: by.to_owned(), duration: 15 * S, transitions: 3 }
    }

    fn at(seconds: u64) -> UnixNanos {
        UnixNanos(0).after(Duration::from_secs(seconds))
    }

    #[test]
    fn no_lease_is_created_and_a_free_one_taken() {
        let mut a = election("a");
        assert_eq!(a.read(at(0), None), Step::Create);
        assert_eq!(a.read(at(1), Some(held("", 1))), Step::Take);
        assert!(!a.leads(at(1)));
    }

    #[test]
    fn a_live_holder_is_waited_for_whatever_its_time_stamps_say() {
        let mut a = election("a");
        for second in 0..60 {
            // The lease changes every 10 s: never unchanged for 15.
            let version = u32::try_from(second / 10).unwrap();
            assert_eq!(a.read(at(second), Some(held("b", version))), Step::Wait, "at {second}");
        }
    }

    #[test]
    fn a_dead_holder_is_replaced_after_its_duration_by_our_own_clock() {
        let mut a = election("a");
        assert_eq!(a.read(at(100), Some(held("b", 1))), Step::Wait);
        assert_eq!(a.read(at(114), Some(held("b", 1))), Step::Wait);
        assert_eq!(a.read(at(115), Some(held("b", 1))), Step::Take);
        // A longer duration in the lease is respected.
        let long = Record { duration: 60 * S, ..held("b", 2) };
        assert_eq!(a.read(at(200), Some(long.clone())), Step::Wait);
        assert_eq!(a.read(at(230), Some(long.clone())), Step::Wait);
        assert_eq!(a.read(at(260), Some(long)), Step::Take);
    }

    #[test]
    fn a_leader_steps_down_before_another_may_take_over() {
        let (mut a, mut b) = (election("a"), election("b"));
        a.written(at(0), held("a", 1));
        // The other candidate observes the renewal at the earliest possible time.
        assert_eq!(b.read(at(0), Some(held("a", 1))), Step::Wait);
        let end = (0..100).find(|second| !a.leads(at(*second))).unwrap();
        let start = (0..100).find(|s| b.read(at(*s), Some(held("a", 1))) == Step::Take).unwrap();
        assert_eq!((end, start), (10, 15));
        assert_eq!(a.remaining(at(4)), 6 * S);
        assert_eq!(a.remaining(at(40)), Duration::ZERO);
    }

    #[test]
    fn our_own_lease_is_renewed_and_resigning_ends_it() {
        let mut a = election("a");
        assert_eq!(a.read(at(0), Some(held("a", 1))), Step::Renew);
        a.written(at(1), held("a", 2));
        assert!(a.leads(at(5)));
        assert_eq!(a.transitions(), 3);
        a.resign();
        assert!(!a.leads(at(5)));
    }
}
