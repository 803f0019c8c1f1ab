//! Formats Kubernetes client errors. The client's own `Display` dumps the whole `Status` and names its HTTP
//! layers.

use kube::client::AuthError;
use kube::core::Status;
use kube::runtime::watcher;

/// The API server's message, or the root cause if no response arrived.
pub(crate) fn describe(error: &kube::Error) -> String {
    match error {
        kube::Error::Api(status) => describe_status(status),
        kube::Error::Service(cause) if cause.source().is_none() => cause.to_string(),
        kube::Error::Service(_) | kube::Error::HyperError(_) | kube::Error::ReadEvents(_) => {
            format!("the connection to the API server failed: {}", bigfleet_net::describe::error(error))
        }
        kube::Error::SerdeError(cause) => format!("cannot parse the API server's response: {cause}"),
        // The plugin's standard output can hold credentials.
        kube::Error::Auth(AuthError::AuthExecRun { out, .. }) => {
            let stderr = String::from_utf8_lossy(&out.stderr);
            format!("the kubeconfig's exec plugin failed ({}): {}", out.status, stderr.trim())
        }
        kube::Error::Auth(cause) => format!("cannot get credentials for the API server: {cause}"),
        kube::Error::RustlsTls(cause) => format!("invalid TLS settings for the API server: {cause}"),
        other => other.to_string(),
    }
}

/// As [`describe()`], for an error of a watch.
pub(crate) fn describe_watch(error: &watcher::Error) -> String {
    match error {
        watcher::Error::InitialListFailed(error)
        | watcher::Error::WatchStartFailed(error)
        | watcher::Error::WatchFailed(error) => describe(error),
        watcher::Error::WatchError(status) => describe_status(status),
        watcher::Error::NoResourceVersion => "the API server's response has no resourceVersion".to_owned(),
    }
}

fn describe_status(status: &Status) -> String {
    match status.message.trim() {
        "" => format!("the API server answered with HTTP status {}", status.code),
        message => message.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn refusal(status: serde_json::Value) -> kube::Error {
        kube::Error::Api(Box::new(serde_json::from_value(status).unwrap()))
    }

    #[test]
    fn a_refusal_is_the_servers_message_or_else_its_code() {
        let forbidden =
            refusal(json!({ "code": 403, "reason": "Forbidden", "message": "pods is forbidden" }));
        assert_eq!(describe(&forbidden), "pods is forbidden");
        assert_eq!(describe_watch(&watcher::Error::InitialListFailed(forbidden)), "pods is forbidden");
        let silent = refusal(json!({ "code": 502 }));
        assert_eq!(describe(&silent), "the API server answered with HTTP status 502");
    }

    #[tokio::test]
    async fn a_failed_exec_plugin_shows_its_standard_error_only() {
        let mut config = kube::Config::new("https://127.0.0.1:1".parse().unwrap());
        let exec = json!({ "command": "sh", "args": ["-c", "echo secret; echo log in first >&2; exit 3"], "interactiveMode": "Never" });
        config.auth_info.exec = Some(serde_json::from_value(exec).unwrap());
        let text = crate::connect::client_of(config).map(drop).unwrap_err().to_string();
        assert!(
            text.ends_with("the kubeconfig's exec plugin failed (exit status: 3): log in first"),
            "{text}"
        );
    }

    #[tokio::test]
    async fn a_connection_failure_is_its_root_cause() {
        // Bound but not listening, so the port stays reserved and refuses connections.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let url = format!("http://{}", socket.local_addr().unwrap());
        let client = crate::connect::client_of(kube::Config::new(url.parse().unwrap())).unwrap();
        let text = describe(&client.apiserver_version().await.unwrap_err());
        assert!(text.starts_with("the connection to the API server failed: Connection refused"), "{text}");
    }
}
