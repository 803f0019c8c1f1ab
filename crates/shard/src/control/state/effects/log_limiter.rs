//! Rate limits for log lines that repeat.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::{MachineId, UnixNanos};

const MINUTE: Duration = Duration::from_secs(60);

/// When each rate-limited log line was last written.
#[derive(Debug, Default)]
pub(crate) struct LogLimiter {
    last: BTreeMap<&'static str, UnixNanos>,
    records: BTreeMap<(Option<MachineId>, &'static str), UnixNanos>,
}

impl LogLimiter {
    /// Whether the line is due.
    pub(crate) fn allows(&mut self, line: &'static str, now: UnixNanos, every: Duration) -> bool {
        let due = self.last.get(line).is_none_or(|last| now.since(*last) >= every);
        if due {
            self.last.insert(line, now);
        }
        due
    }

    /// Whether the line about a bad record is due: once a minute for each machine and reason.
    pub(crate) fn allows_record(
        &mut self,
        id: Option<&MachineId>,
        reason: &'static str,
        now: UnixNanos,
    ) -> bool {
        if self.allows("records", now, MINUTE) {
            self.records.retain(|_, last| now.since(*last) < MINUTE);
        }
        let key = (id.cloned(), reason);
        let due = self.records.get(&key).is_none_or(|last| now.since(*last) >= MINUTE);
        if due {
            self.records.insert(key, now);
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bad_record_is_mentioned_once_a_minute_for_each_machine_and_reason() {
        let at = |s: u64| UnixNanos(0).after(Duration::from_secs(s));
        let (mut limiter, id) = (LogLimiter::default(), MachineId::trusted("m".to_owned()));
        assert!(limiter.allows_record(Some(&id), "price", at(0)));
        assert!(limiter.allows_record(Some(&id), "structural", at(0)));
        assert!(limiter.allows_record(None, "price", at(0)));
        assert!((1..60).all(|s| !limiter.allows_record(Some(&id), "price", at(s))));
        assert!(limiter.allows_record(Some(&id), "price", at(60)));
        assert_eq!(limiter.records.len(), 1, "what is long past is forgotten");
    }
}
