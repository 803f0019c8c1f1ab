//! Which instructions a shard has been sent, and when one that had no effect is sent again.

use std::collections::BTreeMap;

/// After this many failures the pause stops growing, and an offer is given up.
pub(super) const MAX_FAILURES: u32 = 6;

#[derive(Debug)]
struct Attempt {
    kind: &'static str,
    sequence: i64,
    /// Sent, and not acknowledged since.
    unanswered: bool,
    acks: u32,
    /// Reports to let pass before sending it again.
    pause: u32,
}

/// The instructions that one shard should carry out, by id.
#[derive(Debug, Default)]
pub(super) struct Attempts(BTreeMap<String, Attempt>);

impl Attempts {
    /// Forgets the instructions that are no longer wanted.
    pub(super) fn retain(&mut self, wanted: impl Fn(&str) -> bool) {
        self.0.retain(|id, _| wanted(id));
    }

    /// Counts one report, and says whether the instruction is due.
    pub(super) fn is_due(&mut self, id: &str) -> bool {
        let Some(attempt) = self.0.get_mut(id).filter(|attempt| attempt.pause > 0) else { return true };
        attempt.pause -= 1;
        false
    }

    /// Records a delivery, and returns the sequence number. Only the first delivery takes one from `counter`.
    pub(super) fn send(&mut self, id: &str, kind: &'static str, counter: &mut i64) -> i64 {
        let attempt = self.0.entry(id.to_owned()).or_insert_with(|| {
            *counter += 1;
            Attempt { kind, sequence: *counter, unanswered: true, acks: 0, pause: 0 }
        });
        attempt.unanswered = true;
        attempt.sequence
    }

    /// Records an acknowledgement. Returns the instruction's kind and its number of acknowledgements, unless it is
    /// unknown or a duplicate.
    ///
    /// An acknowledgement makes a shard report early. If the instruction is still wanted, sending it again at once
    /// would make the shard spin; so the pause is 1, 2, 4, 8, then 16 reports, and 16 at once for a `final_refusal`.
    pub(super) fn acknowledge(&mut self, id: &str, final_refusal: bool) -> Option<(&'static str, u32)> {
        let attempt = self.0.get_mut(id).filter(|attempt| attempt.unanswered)?;
        attempt.unanswered = false;
        attempt.acks = if final_refusal { MAX_FAILURES } else { MAX_FAILURES.min(attempt.acks + 1) };
        attempt.pause = 1 << (attempt.acks - 1).min(4);
        Some((attempt.kind, attempt.acks))
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }
}
