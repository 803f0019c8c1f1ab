//! Renews a client certificate that came from a kubeconfig's exec plugin. kube runs the plugin for it only once.

use std::sync::Arc;
use std::time::Duration;

use http::Request;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::client::Body;
use kube::{Client, Config};
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::api_error;

/// How long before its expiry a certificate is renewed.
const EARLY: SignedDuration = SignedDuration::from_secs(30);
/// The least time between two runs of the plugin, which may return its cached certificate until that has expired.
const MIN_GAP: Duration = Duration::from_secs(5);

/// Wraps `first`, a client built from `config`. Returns it unchanged if its certificate has no expiry.
pub(super) fn renewing(first: Client, config: Config) -> Client {
    if first.valid_until().is_none() {
        return first;
    }
    let namespace = first.default_namespace().to_owned();
    let state = Arc::new(Mutex::new((first, None::<Instant>)));
    let send = move |request: Request<Body>| {
        let (state, config) = (state.clone(), config.clone());
        async move {
            let client = {
                let (client, tried) = &mut *state.lock().await;
                let is_due =
                    client.valid_until().is_some_and(|end| Timestamp::now().duration_until(end) < EARLY);
                if is_due && tried.is_none_or(|at| at.elapsed() >= MIN_GAP) {
                    *tried = Some(Instant::now());
                    match tokio::task::spawn_blocking(move || {
                        Client::try_from(config).map_err(|error| api_error::describe(&error))
                    })
                    .await
                    {
                        Ok(Ok(renewed)) => *client = renewed,
                        Ok(Err(error)) => {
                            tracing::warn!(
                                error,
                                "cannot renew the client certificate through the kubeconfig's exec plugin"
                            )
                        }
                        Err(error) => {
                            tracing::warn!(%error, "cannot run the kubeconfig's exec plugin to renew the client certificate")
                        }
                    }
                }
                client.clone()
            };
            client.send(request).await
        }
    };
    Client::new(tower::service_fn(send), namespace)
}
