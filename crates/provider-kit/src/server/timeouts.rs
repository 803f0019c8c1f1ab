//! Timeouts of background operations.

use std::time::Duration;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::duration;

use crate::kind::Kind;
use crate::table::Work;

const HOUR: Duration = Duration::from_secs(60 * 60);
/// The Configure of a single-use machine includes its boot.
const LAUNCH: Duration = Duration::from_secs(15 * 60);

/// Commissioning, rebooting and wiping a physical machine take far longer than their counterparts in a cloud.
const BARE_METAL: Timeouts =
    Timeouts { create: HOUR.saturating_mul(6), configure: HOUR, drain: HOUR, delete: HOUR };

/// The `last_error` of an operation that exceeded `limit`.
pub(super) fn timed_out(kind: Kind, limit: Duration) -> String {
    format!("timeout: {kind} took longer than {}", duration::print(limit))
}

/// How long each kind of operation may take before the machine fails.
///
/// While all four limits are at their defaults, bare-metal machines get longer ones: 6 h for Create, 1 h for Configure
/// and Delete, and the grace period plus 1 h for Drain. Any other value applies to every capacity type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timeouts {
    /// Create; default 5 min.
    pub create: Duration,
    /// Configure and the node-ready check together; default 5 min. While all limits are at their defaults, a
    /// single-use machine gets 15 min.
    pub configure: Duration,
    /// Drain; default 10 min. A Drain always gets at least its grace period plus this limit or 1 min, whichever is
    /// less.
    pub drain: Duration,
    /// Delete; default 5 min.
    pub delete: Duration,
}

impl Default for Timeouts {
    fn default() -> Self {
        let minutes = |n: u64| Duration::from_secs(60 * n);
        Self { create: minutes(5), configure: minutes(5), drain: minutes(10), delete: minutes(5) }
    }
}

impl Timeouts {
    /// One limit for every kind, in place of the defaults.
    #[must_use]
    pub fn all(limit: Duration) -> Self {
        Self { create: limit, configure: limit, drain: limit, delete: limit }
    }

    /// The limit for one kind.
    #[must_use]
    pub fn of(&self, kind: Kind) -> Duration {
        match kind {
            Kind::Create => self.create,
            Kind::Configure => self.configure,
            Kind::Drain => self.drain,
            Kind::Delete => self.delete,
        }
    }

    /// The timeout of one operation. `launch` is what the platform asks for a launch of the machine.
    pub(super) fn of_work(&self, work: &Work, launch: Duration) -> Duration {
        if work.machine.single_use && work.kind == Kind::Configure {
            return self.of_launch(&work.machine, launch);
        }
        self.limit(work.kind, work.machine.capacity_type(), work.grace_seconds)
    }

    /// The timeout of a single-use machine's Configure.
    pub(super) fn of_launch(&self, machine: &pb::Machine, asked: Duration) -> Duration {
        let limit = self.limit(Kind::Configure, machine.capacity_type(), 0);
        if *self == Self::default() { limit.max(LAUNCH).max(asked) } else { limit }
    }

    /// A back end may use the whole grace period of a Drain, so the limit always exceeds it.
    fn limit(&self, kind: Kind, capacity: pb::CapacityType, grace_seconds: i64) -> Duration {
        let grace = Duration::from_secs(grace_seconds.try_into().unwrap_or(0));
        let bare_metal = capacity == pb::CapacityType::BareMetal && *self == Self::default();
        match (kind, bare_metal) {
            (Kind::Drain, true) => grace.saturating_add(BARE_METAL.drain),
            (Kind::Drain, false) => {
                self.drain.max(grace.saturating_add(self.drain.min(Duration::from_secs(60))))
            }
            (_, true) => BARE_METAL.of(kind),
            (_, false) => self.of(kind),
        }
    }
}

#[cfg(test)]
mod tests {
    use pb::CapacityType::{BareMetal, OnDemand};

    use super::*;

    #[test]
    fn a_drain_may_take_longer_than_its_grace() {
        let seconds = |timeouts: Timeouts, kind, grace| timeouts.limit(kind, OnDemand, grace).as_secs();
        assert_eq!(
            [0, 600, 3600, 86_400].map(|grace| seconds(Timeouts::default(), Kind::Drain, grace)),
            [600, 660, 3660, 86_460]
        );
        let short = Timeouts::all(Duration::from_secs(2));
        assert_eq!([0, 30].map(|grace| seconds(short, Kind::Drain, grace)), [2, 32]);
        assert_eq!(seconds(short, Kind::Delete, 30), 2);
    }

    #[test]
    fn bare_metal_gets_hours_unless_a_limit_is_set() {
        let minutes =
            |timeouts: Timeouts| Kind::ALL.map(|kind| timeouts.limit(kind, BareMetal, 7200).as_secs() / 60);
        assert_eq!(minutes(Timeouts::default()), [360, 60, 180, 60]);
        assert_eq!(minutes(Timeouts::all(Duration::from_secs(300))), [5, 5, 121, 5]);
    }

    #[test]
    fn a_platform_can_lengthen_a_launch_unless_a_limit_is_set() {
        let of = |timeouts: Timeouts, asked| timeouts.of_launch(&pb::Machine::default(), asked);
        assert_eq!([Duration::ZERO, HOUR].map(|asked| of(Timeouts::default(), asked)), [LAUNCH, HOUR]);
        assert_eq!(of(Timeouts::all(HOUR / 2), HOUR), HOUR / 2);
    }
}
