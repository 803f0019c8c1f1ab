//! Records requests and responses, and formats values for failure reports.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, PoisonError};

use bigfleet_proto::v1alpha1 as pb;
use serde::Serialize;

/// The number of most recent calls kept for each behaviour.
const KEPT: usize = 24;
/// Larger metadata is recorded by its size, because encoding it for every poll would take much of a run's CPU time.
const SHOWN_METADATA_BYTES: usize = 4096;

/// One recorded request and its response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Exchange {
    /// The call and its fields.
    pub sent: String,
    /// The response or error status.
    pub received: String,
    /// How many times in a row this request got this response.
    pub times: u32,
}

/// The latest calls.
#[derive(Debug, Default)]
pub(crate) struct Log(Mutex<VecDeque<Exchange>>);

impl Log {
    pub(crate) fn add(&self, sent: String, received: String) {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(last) = kept.back_mut()
            && last.sent == sent
            && last.received == received
        {
            last.times = last.times.saturating_add(1);
            return;
        }
        if kept.len() == KEPT {
            kept.pop_front();
        }
        kept.push_back(Exchange { sent, received, times: 1 });
    }

    pub(crate) fn take(&self) -> Vec<Exchange> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).drain(..).collect()
    }
}

/// Truncates `text` to `most` characters. If it was longer, appends its original size.
pub(crate) fn truncate(text: &str, most: usize) -> String {
    match text.char_indices().nth(most) {
        Some((at, _)) => format!("{}... ({} bytes)", text.get(..at).unwrap_or_default(), text.len()),
        None => text.to_owned(),
    }
}

/// A value as JSON of at most about 300 characters; an absent value is "nothing".
pub(crate) fn json(value: &impl Serialize) -> String {
    match serde_json::to_string(value) {
        Ok(text) if text == "null" => "nothing".to_owned(),
        Ok(text) => truncate(&text, 300),
        Err(error) => format!("a value that cannot be shown ({error})"),
    }
}

/// Shard metadata as JSON, or its size if it is large.
pub(crate) fn metadata(entries: &BTreeMap<String, String>) -> String {
    match entries.iter().map(|(key, value)| key.len() + value.len()).sum() {
        ..=SHOWN_METADATA_BYTES => json(entries),
        bytes => format!("(keys: {}, bytes: {bytes})", entries.len()),
    }
}

/// A cursor as a quoted string, with unprintable bytes escaped.
pub(crate) fn cursor(bytes: &[u8]) -> String {
    format!("\"{}\"", truncate(&bytes.escape_ascii().to_string(), 80))
}

/// Describes a call's fencing token together with the highest token that the provider has accepted.
pub(crate) fn token_after(epoch: i64, sequence: i64, highest: Option<(i64, i64)>) -> String {
    let token = format!("token (epoch {epoch}, sequence {sequence})");
    match highest {
        Some((epoch, sequence)) => format!("{token} after the accepted token ({epoch}, {sequence})"),
        None => format!("{token}, the first for this shard and machine"),
    }
}

/// Formats a machine on one line.
pub(crate) fn machine(m: &pb::Machine) -> String {
    let mut text = format!("{} {}", m.id, state(m.state));
    if let Some(host) = &m.host {
        text += &format!(" host={}/{}", host.provider, host.r#ref);
    }
    if !m.cluster.is_empty() {
        text += &format!(" cluster={:?}", m.cluster);
    }
    if !m.shard_metadata.is_empty() {
        text += &format!(" shard_metadata={}", metadata(&m.shard_metadata));
    }
    if !m.last_error.is_empty() {
        text += &format!(" last_error={:?}", truncate(&m.last_error, 200));
    }
    text
}

/// The name of a state, without the `MACHINE_STATE_` prefix.
pub(crate) fn state(number: i32) -> String {
    match pb::MachineState::try_from(number) {
        Ok(state) => state.as_str_name().trim_start_matches("MACHINE_STATE_").to_owned(),
        Err(_) => format!("state {number}"),
    }
}

pub(crate) fn ack(ack: &pb::TransitionAck) -> String {
    let seen = ack.machine.as_ref().map_or_else(|| "no machine".to_owned(), machine);
    format!("operation_id={:?}, {seen}", ack.operation_id)
}

pub(crate) fn list(list: &pb::MachineList) -> String {
    let shown: Vec<_> = list.machines.iter().take(4).map(machine).collect();
    let more = list.machines.len().saturating_sub(shown.len());
    let rest = if more > 0 { format!(", and {more} more") } else { String::new() };
    let removed = if list.removed_ids.is_empty() {
        String::new()
    } else {
        format!(" removed_ids={}", json(&list.removed_ids))
    };
    format!(
        "{} machines [{}{rest}] revision={}{removed}",
        list.machines.len(),
        shown.join("; "),
        cursor(&list.revision)
    )
}

pub(crate) fn filter(filter: &pb::ListFilter) -> String {
    let states: Vec<_> = filter.states.iter().map(|s| state(*s)).collect();
    let cursor = cursor(&filter.since_revision);
    format!("List states=[{}] max_results={} since_revision={cursor}", states.join(" "), filter.max_results)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_shown_without_rust_syntax() {
        let metadata = BTreeMap::from([("k", "a\0")]);
        assert_eq!(json(&Some(metadata)), r#"{"k":"a\u0000"}"#);
        assert_eq!(json(&None::<String>), "nothing");
        assert_eq!(cursor(b"7\xff\""), r#""7\xff\"""#);
        assert_eq!(
            token_after(2, 4, Some((2, 5))),
            "token (epoch 2, sequence 4) after the accepted token (2, 5)"
        );
    }

    #[test]
    fn large_metadata_is_recorded_by_its_size() {
        let shown = |bytes| metadata(&BTreeMap::from([("k".to_owned(), "v".repeat(bytes))]));
        assert_eq!([shown(2), shown(4999)], [r#"{"k":"vv"}"#, "(keys: 1, bytes: 5000)"]);
    }

    #[test]
    fn repeats_are_counted_and_old_calls_go() {
        let log = Log::default();
        for _ in 0..3 {
            log.add("Get".into(), "IDLE".into());
        }
        for n in 0..KEPT {
            log.add(format!("Get {n}"), String::new());
        }
        let kept = log.take();
        assert_eq!(kept.len(), KEPT);
        assert_eq!(kept[0].sent, "Get 0", "the first went");
        log.add("Get".into(), "IDLE".into());
        log.add("Get".into(), "IDLE".into());
        assert_eq!(log.take()[0].times, 2);
        assert_eq!(truncate("\u{e9}\u{e9}\u{e9}", 2), "\u{e9}\u{e9}... (6 bytes)");
    }
}
