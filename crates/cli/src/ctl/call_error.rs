//! Messages for failed calls to a shard or provider.

use std::error::Error as _;
use std::io;
use std::io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
use std::time::Duration;

use anyhow::anyhow;
use tonic::{Code, Status};

const CHECK_PORT: &str = "check that the address is the gRPC port of the right program";

/// Describes a failed call to a shard or provider, without the internals of the gRPC libraries.
pub(super) fn plain(status: Status) -> anyhow::Error {
    if is_protocol_failure(&status) {
        anyhow!("it closed the connection or does not speak gRPC; {CHECK_PORT}, and see its log")
    } else if status.code() == Code::Unimplemented {
        anyhow!("it does not offer this service; {CHECK_PORT}")
    } else {
        anyhow::Error::msg(bigfleet_inspect::failure::plain(&status))
    }
}

/// Whether the connection was established and then broke. The HTTP/2 library describes that in terms of frames and
/// streams. Failures to connect and TLS failures have messages for users, and are not included.
fn is_protocol_failure(status: &Status) -> bool {
    let causes = Vec::from_iter(std::iter::successors(status.source(), |error| (*error).source()));
    let is_broken = |error: &io::Error| matches!(error.kind(), BrokenPipe | ConnectionReset | UnexpectedEof);
    !causes.iter().any(|cause| cause.is::<tonic::ConnectError>())
        && causes.last().is_some_and(|root| root.downcast_ref().is_none_or(is_broken))
}

/// The error for a call that exceeded `--timeout`.
pub(super) fn timed_out(timeout: Duration) -> String {
    format!("no answer within {} s (--timeout); check the address, or raise the timeout", timeout.as_secs())
}
