//! The result of a probe, and the assertions that probes use.

use std::fmt;

use bigfleet_net::metrics::code_label;
use serde::Serialize;
use tonic::{Code, Status};

use bigfleet_proto::v1alpha1 as pb;

use crate::record;

/// Why a probe stopped early.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Stop {
    /// The provider violated the clause. Contains what was observed.
    Broken(String),
    /// The clause could not be checked. Contains the reason.
    Skipped(String),
    /// The clause does not apply to this provider.
    NotApplicable(String),
}

impl Stop {
    pub(crate) fn into_reason(self) -> String {
        let (Self::Broken(reason) | Self::Skipped(reason) | Self::NotApplicable(reason)) = self;
        reason
    }
}

/// The result of a probe or one of its steps.
pub(crate) type Check<T = ()> = Result<T, Stop>;

/// Fails the probe with the message `what`.
pub(crate) fn broken<T>(what: impl fmt::Display) -> Check<T> {
    Err(Stop::Broken(what.to_string()))
}

/// Fails the probe unless `holds` is true.
pub(crate) fn ensure(holds: bool, what: impl FnOnce() -> String) -> Check {
    if holds { Ok(()) } else { Err(Stop::Broken(what())) }
}

/// Requires a call to succeed, and returns its response.
pub(crate) fn ok<T>(what: &str, answer: Result<T, Status>) -> Check<T> {
    answer.or_else(|status| broken(format!("{what}: must be accepted, got {}", shown(&status))))
}

/// The status code of a call, including OK.
pub(crate) fn code<T>(answer: &Result<T, Status>) -> Code {
    answer.as_ref().map_or_else(Status::code, |_| Code::Ok)
}

/// Requires a call to return one of the `wanted` codes.
pub(crate) fn answers<T>(what: &str, answer: &Result<T, Status>, wanted: &[Code]) -> Check {
    let got = code(answer);
    ensure(wanted.contains(&got), || {
        let names: Vec<_> = wanted.iter().map(|code| code_label(*code)).collect();
        let text = answer.as_ref().err().map(shown).unwrap_or_else(|| "OK".into());
        format!("{what}: must return {}, got {text}", names.join(" or "))
    })
}

/// Requires a call to be fenced (`FAILED_PRECONDITION`).
pub(crate) fn fenced<T>(what: &str, answer: &Result<T, Status>) -> Check {
    answers(what, answer, &[Code::FailedPrecondition])
}

/// Requires a call to fail with any code except `FAILED_PRECONDITION`, which is reserved for fencing.
pub(crate) fn refused<T>(what: &str, answer: &Result<T, Status>) -> Check {
    let got = code(answer);
    ensure(got != Code::Ok, || format!("{what}: must be refused, was accepted"))?;
    not_fenced(what, answer)
}

/// Requires a call not to return `FAILED_PRECONDITION`. Success and other errors are allowed.
pub(crate) fn not_fenced<T>(what: &str, answer: &Result<T, Status>) -> Check {
    ensure(code(answer) != Code::FailedPrecondition, || {
        format!(
            "{what}: got FAILED_PRECONDITION, which is reserved for stale fencing tokens; this call had none"
        )
    })
}

/// The operation id of an acknowledgement, which must not be empty.
pub(crate) fn operation(what: &str, ack: &pb::TransitionAck) -> Check<String> {
    ensure(!ack.operation_id.is_empty(), || format!("{what}: operation_id is empty"))?;
    Ok(ack.operation_id.clone())
}

/// Two values must be equal.
pub(crate) fn equal<T: PartialEq + Serialize>(what: &str, got: &T, wanted: &T) -> Check {
    ensure(got == wanted, || format!("{what}: got {}, expected {}", record::json(got), record::json(wanted)))
}

/// Formats a status on one line.
pub(crate) fn shown(status: &Status) -> String {
    format!("{} {:?}", code_label(status.code()), record::truncate(status.message(), 300))
}
