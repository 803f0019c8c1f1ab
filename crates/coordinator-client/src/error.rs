//! Why a call failed, in words that name the replica.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::time::Duration;

use tonic::Status;

/// A call that the leader refused or that no leader answered.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// A replica gave a final answer, so asking another would not help.
    #[error("coordinator {address} refused: {}", describe(status))]
    Refused {
        /// The replica that answered.
        address: String,
        /// Its answer.
        status: Box<Status>,
    },
    /// No leader answered in time. A write may have been committed all the same.
    #[error("no coordinator leader answered within {timeout:?} ({})", list(problems))]
    Unavailable {
        /// The call's deadline.
        timeout: Duration,
        /// The last problem of each address that was tried.
        problems: BTreeMap<String, String>,
    },
}

fn list(problems: &BTreeMap<String, String>) -> String {
    let items: Vec<_> = problems.iter().map(|(address, problem)| format!("{address}: {problem}")).collect();
    items.join("; ")
}

/// A status without tonic's dump of its fields.
pub(crate) fn describe(status: &Status) -> String {
    match std::iter::successors(status.source(), |error| (*error).source()).last() {
        Some(cause) => cause.to_string(),
        None if status.message().is_empty() => status.code().description().to_lowercase(),
        None => status.message().to_owned(),
    }
}
