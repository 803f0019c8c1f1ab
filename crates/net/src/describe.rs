//! Text for logs and error messages, without the debug output of libraries.

use std::error::Error;
use std::io;
use std::time::Duration;

use tonic::Status;

/// Replaces the HTTP/2 library's messages about frames, streams and pipes.
pub(crate) const CLOSED: &str = "the server closed the connection or does not speak gRPC";

/// The remedy for a server that answers, but not as expected.
pub const CHECK_PORT: &str = "check that the address is the gRPC port of the right program";

/// The innermost cause of a transport error. The outer layers only say "transport error" or "tcp connect error".
#[must_use]
pub fn error(error: &(dyn Error + 'static)) -> String {
    causes(error).last().unwrap_or(error).to_string()
}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |error| (*error).source())
}

/// Whether the peer just closed the connection, as TCP probes do.
pub(crate) fn is_hang_up(error: &io::Error) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    matches!(error.kind(), UnexpectedEof | ConnectionReset | BrokenPipe)
}

/// Whether a call failed because its connection was established and then broke. Failures to connect, TLS failures
/// and timeouts are not included.
#[must_use]
pub fn is_broken_connection(status: &Status) -> bool {
    let Some(source) = status.source() else { return false };
    let has_own_message = |cause: &(dyn Error + 'static)| {
        cause.is::<tonic::ConnectError>()
            || cause.is::<tonic::TimeoutExpired>()
            || cause.downcast_ref().is_some_and(hyper::Error::is_timeout)
    };
    !causes(source).any(has_own_message)
        && causes(source).last().is_some_and(|root| root.downcast_ref().is_none_or(is_hang_up))
}

/// Why a gRPC call failed: the root cause of a connection failure, otherwise the server's message.
#[must_use]
pub fn status(status: &Status) -> String {
    match status.source() {
        Some(_) if is_broken_connection(status) => CLOSED.to_owned(),
        Some(cause) => error(cause),
        None if status.message().is_empty() => status.code().description().to_lowercase(),
        None => status.message().to_owned(),
    }
}

/// A duration in the syntax of flags, such as `1m30s`. It is rounded down to milliseconds, and from one minute to
/// seconds.
#[must_use]
pub fn duration(duration: Duration) -> String {
    let millis = if duration.as_secs() < 60 { duration.subsec_millis() } else { 0 };
    bigfleet_types::duration::print(Duration::new(duration.as_secs(), millis * 1_000_000))
}

#[cfg(test)]
mod tests {
    use tonic_health::pb::HealthCheckRequest;
    use tonic_health::pb::health_client::HealthClient;

    use super::*;
    use crate::channel;

    #[test]
    fn a_status_is_its_message_or_else_the_meaning_of_its_code() {
        assert_eq!(status(&Status::not_found("no machine m-1")), "no machine m-1");
        assert_eq!(status(&Status::unavailable("")), "the service is currently unavailable");
    }

    #[tokio::test]
    async fn a_connection_failure_is_its_root_cause() {
        // Bound but not listening, so the port stays reserved and refuses connections.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let addr = socket.local_addr().unwrap().to_string();
        let channel = channel::connect_lazy(&addr, &channel::Options::default()).unwrap();
        let failure = HealthClient::new(channel).check(HealthCheckRequest::default()).await.unwrap_err();
        assert!(status(&failure).starts_with("Connection refused"), "{}", status(&failure));
    }

    #[tokio::test]
    async fn a_closed_connection_and_a_timeout_are_told_apart() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap().to_string();
        let call = async |timeout| {
            let channel = channel::connect_lazy(&addr, &channel::Options::default()).unwrap();
            let mut request = tonic::Request::new(HealthCheckRequest::default());
            request.set_timeout(timeout);
            status(&HealthClient::new(channel).check(request).await.unwrap_err())
        };
        let close = async { drop(listener.accept().await.unwrap()) };
        assert_eq!(tokio::join!(call(Duration::from_secs(60)), close).0, CLOSED);
        // The kernel completes this connection, and nothing answers on it.
        assert_eq!(call(Duration::from_millis(50)).await, "Timeout expired");
    }

    #[test]
    fn durations_are_rounded() {
        assert_eq!(duration(Duration::new(1, 234_567_890)), "1s234ms");
        assert_eq!(duration(Duration::new(90, 234_567_890)), "1m30s");
    }
}
