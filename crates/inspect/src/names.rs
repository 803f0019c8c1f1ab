//! User-facing names of protocol enums, for output and filters.

use bigfleet_proto::v1alpha1::{Disposition, NeedStatus};

/// Converts a protobuf enum name to its user-facing form: `DISPOSITION_COOLING_DOWN` becomes `cooling-down`.
#[must_use]
pub fn of_enum(name: &str, prefix: &str) -> String {
    name.trim_start_matches(prefix).to_ascii_lowercase().replace('_', "-")
}

/// The name of a disposition (the reason why a machine is kept), as `ctl machines` shows it.
#[must_use]
pub fn disposition(disposition: Disposition) -> String {
    match disposition {
        Disposition::Unspecified => "undecided".to_owned(),
        known => of_enum(known.as_str_name(), "DISPOSITION_"),
    }
}

/// The status as `ctl needs` shows it.
#[must_use]
pub fn need_status(status: NeedStatus) -> String {
    of_enum(status.as_str_name(), "NEED_STATUS_")
}

/// Parses a comma-separated list of names, ignoring case and duplicates.
///
/// # Errors
/// A word is unknown. The message lists the valid ones.
pub fn choices<T: Clone + PartialEq>(
    list: Option<&str>,
    known: impl IntoIterator<Item = T>,
    name: impl Fn(T) -> String,
) -> Result<Vec<T>, String> {
    let known: Vec<(String, T)> = known.into_iter().map(|value| (name(value.clone()), value)).collect();
    let mut chosen = Vec::new();
    for word in list.into_iter().flat_map(|text| text.split(',')) {
        let Some((_, value)) = known.iter().find(|(name, _)| name.eq_ignore_ascii_case(word.trim())) else {
            let names: Vec<&str> = known.iter().map(|(name, _)| name.as_str()).collect();
            return Err(format!("{word:?} is none of {}", names.join(", ")));
        };
        if !chosen.contains(value) {
            chosen.push(value.clone());
        }
    }
    Ok(chosen)
}

/// An audit record's outcome as tables show it. One that needs no other name is returned unchanged.
#[must_use]
pub fn outcome(outcome: &str) -> &str {
    match outcome {
        "no_session" => "operator-offline",
        "transition_error" => "operation-failed",
        "blob_error" => "no-bootstrap-data",
        "configure_error" => "join-failed",
        "ctx_canceled" => "cancelled",
        "called_off" => "called-off",
        other => other,
    }
}

/// The kinds of an audit record about a machine. [`RECORD_KINDS`] has all kinds.
pub(crate) const ACTION_KINDS: [&str; 5] = ["Bootstrap", "Provision", "Preempt", "Reclaim", "Delete"];

/// The outcomes of an audit record about a machine. [`RECORD_OUTCOMES`] has all outcomes.
pub const OUTCOMES: [&str; 14] = [
    "success",
    "failed",
    "no_session",
    "transition_error",
    "blob_error",
    "configure_error",
    "ctx_canceled",
    "fenced",
    "refused",
    "unanswered",
    "called_off",
    "preempted",
    "suppressed",
    "dryrun",
];

/// The kind of an audit record about the policy file. It names no machine.
pub const POLICY_KIND: &str = "Policy";

/// The kinds of an audit record.
pub const RECORD_KINDS: &[&str] = &appended::<6>(&ACTION_KINDS, POLICY_KIND);

/// The outcomes of an audit record.
pub const RECORD_OUTCOMES: &[&str] = &appended::<15>(&OUTCOMES, "invalid");

const fn appended<const N: usize>(names: &[&'static str], last: &'static str) -> [&'static str; N] {
    let mut all = [last; N];
    all.split_at_mut(N - 1).0.copy_from_slice(names);
    all
}
