//! Messages for failed calls to a shard or provider.

use std::time::Duration;

use tonic::Status;

/// Describes a failed call to a shard or provider, without the internals of the gRPC libraries.
pub(super) fn plain(status: Status) -> anyhow::Error {
    anyhow::Error::msg(bigfleet_inspect::failure::plain(&status))
}

/// The error for a call that exceeded `--timeout`.
pub(super) fn timed_out(timeout: Duration) -> String {
    format!("no answer within {} s (--timeout); check the address, or raise the timeout", timeout.as_secs())
}
