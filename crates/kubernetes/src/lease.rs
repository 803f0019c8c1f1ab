//! Leader election with a `coordination.k8s.io/v1` Lease.
//!
//! * [`record`]: the election rules, without I/O.
//! * [`Elector`]: runs them against an API server and returns a [`Leadership`].
//! * [`state`]: a second Lease, in which a leader stores files for its successor.
//!
//! A lease has expired when this process has seen no change to it for the lease duration, measured on its own
//! clock; the timestamps in the Lease are informational. A leader steps down before another replica may take over.

mod elector;
pub mod record;
pub mod state;
mod term;

use std::time::Duration;

pub use elector::{Elector, Leadership};
pub use term::Term;

/// The settings of a leader election.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// The Lease's namespace.
    pub namespace: String,
    /// The Lease's name.
    pub name: String,
    /// This process's holder identity, which must be unique.
    pub identity: String,
    /// How long a lease stays valid after its last renewal.
    pub duration: Duration,
    /// How long a leader tries to renew before it gives up; shorter than `duration`.
    pub renew_deadline: Duration,
    /// The interval between attempts to acquire or renew the lease.
    pub retry: Duration,
}

impl Options {
    /// Uses the standard timing: a 15 s duration, a 10 s renew deadline and a 2 s retry interval.
    #[must_use]
    pub fn new(namespace: impl Into<String>, name: impl Into<String>, identity: impl Into<String>) -> Self {
        Self {
            namespace: namespace.into(),
            name: name.into(),
            identity: identity.into(),
            duration: Duration::from_secs(15),
            renew_deadline: Duration::from_secs(10),
            retry: Duration::from_secs(2),
        }
    }

    /// Uses the standard timing, scaled to `duration`. A Lease stores its duration in whole seconds.
    #[must_use]
    pub fn with_duration(self, duration: Duration) -> Self {
        Self { duration, renew_deadline: duration * 2 / 3, retry: duration * 2 / 15, ..self }
    }
}

/// Returns a unique identity: `prefix` (a pod or host name) followed by random digits.
#[must_use]
pub fn identity(prefix: &str) -> String {
    match bigfleet_net::ids::random_u64() {
        Ok(random) => format!("{prefix}_{random:016x}"),
        // Without randomness, the process id still distinguishes this run from the previous one.
        Err(_) => format!("{prefix}_{}", std::process::id()),
    }
}
