//! Errors of calls to the coordinator.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_net::describe;
use tonic::Status;

/// A call that the leader refused or that no leader answered.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// A replica gave a final answer, so asking another would not help.
    #[error("coordinator {address} refused: {}", describe::status(status))]
    Refused {
        /// The replica that answered.
        address: String,
        /// Its answer.
        status: Box<Status>,
    },
    /// No leader answered in time. A write may have been committed all the same.
    #[error("no coordinator leader answered within {} ({})", describe::duration(*timeout), list(problems))]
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
