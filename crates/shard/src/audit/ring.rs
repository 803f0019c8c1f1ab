//! The most recent audit records, in memory, whether or not there is an audit log.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use bigfleet_types::UnixNanos;
use tokio::sync::watch;

use super::AuditRecord;
use super::{Entry, Started};

/// How many records are kept.
const CAPACITY: usize = 10_000;
/// The most bytes that the ring keeps of a provider's message.
const TEXT_BYTES: usize = 1024;

/// Clones share the records. Readers hold the lock only to copy pointers.
#[derive(Debug, Clone, Default)]
pub(crate) struct Ring(watch::Sender<VecDeque<Arc<Entry>>>);

fn sequences(entries: &VecDeque<Arc<Entry>>) -> Range<u64> {
    entries.front().zip(entries.back()).map_or(1..1, |(first, last)| first.sequence..last.sequence + 1)
}

impl Ring {
    /// Numbers a record and stores it, evicting the oldest. Returns the record without truncation.
    pub(crate) fn push(
        &self,
        time: UnixNanos,
        record: AuditRecord,
        action: Option<Arc<Started>>,
        node: String,
    ) -> Arc<Entry> {
        // Only the decision thread pushes, so no other record can take this number.
        let entry = Arc::new(Entry { sequence: self.sequences().end, time, record, action, node });
        let mut kept = entry.clone();
        if entry.record.detail.len().max(entry.record.operation_id.len()) > TEXT_BYTES {
            let record = &mut Arc::make_mut(&mut kept).record;
            for text in [&mut record.detail, &mut record.operation_id] {
                *text = text[..text.floor_char_boundary(TEXT_BYTES)].to_owned();
            }
        }
        self.0.send_modify(|entries| {
            if entries.len() == CAPACITY {
                entries.pop_front();
            }
            entries.push_back(kept);
        });
        entry
    }

    /// The sequence numbers that are kept.
    pub(crate) fn sequences(&self) -> Range<u64> {
        sequences(&self.0.borrow())
    }

    /// The kept records within `wanted`, oldest first.
    pub(crate) fn read(&self, wanted: Range<u64>) -> Vec<Arc<Entry>> {
        let entries = self.0.borrow();
        let position = |sequence| entries.partition_point(|entry| entry.sequence < sequence);
        let start = position(wanted.start);
        entries.range(start..position(wanted.end).max(start)).cloned().collect()
    }

    /// Waits until there is a record after `sequence`.
    pub(crate) async fn wait_after(&self, sequence: u64) {
        // `self` is a sender, so the channel cannot close.
        let _ = self.0.subscribe().wait_for(|entries| sequences(entries).end - 1 > sequence).await;
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A ring that has been given `records` records with this detail.
    pub(crate) fn filled(records: u64, detail: &str) -> Ring {
        let ring = Ring::default();
        for cycle in 1..=records {
            let record = AuditRecord {
                cycle,
                decided_cycle: cycle,
                kind: "Delete",
                machine: format!("m-{cycle}"),
                cluster: String::new(),
                reason: "phase3.release",
                grace_seconds: 0,
                outcome: "success",
                detail: detail.to_owned(),
                operation_id: String::new(),
            };
            assert_eq!(ring.push(UnixNanos(0), record, None, String::new()).record.detail, detail);
        }
        ring
    }

    #[test]
    fn the_ring_keeps_only_the_newest_records() {
        let ring = filled(10_005, "");
        assert_eq!(ring.sequences(), 6..10_006);
        let cycles = |wanted| ring.read(wanted).iter().map(|entry| entry.record.cycle).collect::<Vec<_>>();
        assert_eq!(cycles(1..8), [6, 7]);
        assert_eq!(cycles(10_005..u64::MAX), [10_005]);
        assert!(cycles(1..6).is_empty() && cycles(20_000..20_001).is_empty());
    }

    #[test]
    fn long_details_are_cut_in_the_ring_only() {
        let ring = filled(1, &"€".repeat(1000));
        assert_eq!(ring.read(1..2)[0].record.detail, "€".repeat(341));
    }
}
