//! Text for logs and error messages, without the debug output of libraries.

use std::error::Error;
use std::time::Duration;

use tonic::Status;

/// The innermost cause of a transport error. The outer layers only say "transport error" or "tcp connect error".
#[must_use]
pub fn error(error: &(dyn Error + 'static)) -> String {
    std::iter::successors(Some(error), |error| (*error).source()).last().unwrap_or(error).to_string()
}

/// Why a gRPC call failed: the root cause of a connection failure, otherwise the server's message.
#[must_use]
pub fn status(status: &Status) -> String {
    match status.source() {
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

    #[test]
    fn durations_are_rounded() {
        assert_eq!(duration(Duration::new(1, 234_567_890)), "1s234ms");
        assert_eq!(duration(Duration::new(90, 234_567_890)), "1m30s");
    }
}
