//! Rate limits and timeouts for requests to the API server.
//!
//! [`limited`] wraps a client. Writes and lists take tokens from one bucket, part of which is reserved for more
//! urgent requests ([`Class`]). Every request has a timeout; for a watch, which takes no token, it covers only the
//! start. A throttled list page is retried. Any other throttled request fails with the server's `Retry-After` in
//! its status.

mod bucket;
mod target;
mod throttle;

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bigfleet_net::metrics::{OwnedLabels, counters};
use http::{Request, Response};
use kube::Client;
use kube::client::Body;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;
use tower::Service;

pub use bucket::Bucket;
pub use target::{Class, Target};

/// The maximum number of retries for one list page, as in client-go. Giving up discards all earlier pages.
const PAGE_RETRIES: u32 = 10;

/// Counts API server requests by verb, resource and status code.
pub type Calls = Family<OwnedLabels<3>, Counter>;

/// Rate limits and the timeout for API server requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Sustained requests per second, at least 1.
    pub qps: u32,
    /// The maximum burst of requests, at least 1.
    pub burst: u32,
    /// The timeout for a whole request. For a watch, it covers only the start.
    pub timeout: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self { qps: 200, burst: 400, timeout: Duration::from_secs(30) }
    }
}

/// Registers the request counter as `PREFIX_api_requests_total`.
pub fn calls(registry: &mut Registry, prefix: &str) -> Calls {
    let name = format!("{prefix}_api_requests");
    counters(registry, &name, "Requests to the Kubernetes API server, by verb, resource and status code")
}

/// Wraps `inner` in a client that enforces `limits` and counts its requests. Must run on a tokio runtime.
#[must_use]
pub fn limited(inner: Client, limits: Limits, calls: Calls) -> Client {
    let namespace = inner.default_namespace().to_owned();
    let bucket = Arc::new(Bucket::new(limits.qps, limits.burst));
    Client::new(Limited { inner, bucket, timeout: limits.timeout, calls }, namespace)
}

#[derive(Debug, thiserror::Error)]
enum CallError {
    #[error("the API server has not answered {verb} {resource} within {} s", after.as_secs())]
    TimedOut { verb: &'static str, resource: String, after: Duration },
    #[error(transparent)]
    Client(#[from] kube::Error),
}

#[derive(Clone)]
struct Limited {
    inner: Client,
    bucket: Arc<Bucket>,
    timeout: Duration,
    calls: Calls,
}

impl Limited {
    async fn call(self, request: Request<Body>) -> Result<Response<Body>, CallError> {
        let target = Target::of(&request);
        if target.verb != "list" {
            return self.attempt(&target, request).await;
        }
        let (head, _) = request.into_parts();
        let page = || Request::from_parts(head.clone(), Body::empty());
        for _ in 0..PAGE_RETRIES {
            let response = self.attempt(&target, page()).await?;
            let Some(delay) = throttle::retry_delay(&response) else { return Ok(response) };
            tokio::time::sleep(delay).await;
        }
        self.attempt(&target, page()).await
    }

    async fn attempt(&self, target: &Target, request: Request<Body>) -> Result<Response<Body>, CallError> {
        if let Some(class) = target.class {
            self.bucket.take(class).await;
        }
        let whole = async {
            let response = self.inner.send(request).await?;
            if target.verb == "watch" && response.status().is_success() {
                return Ok(response);
            }
            let (head, body) = response.into_parts();
            let body = body.collect_bytes().await?;
            Ok(throttle::with_delay_in_body(&head, &body)
                .unwrap_or_else(|| Response::from_parts(head, Body::from(body))))
        };
        let result = tokio::time::timeout(self.timeout, whole).await.unwrap_or_else(|_| {
            let (verb, resource) = (target.verb, target.resource.clone());
            Err(CallError::TimedOut { verb, resource, after: self.timeout })
        });
        let code = match &result {
            Ok(response) => response.status().as_u16().to_string(),
            Err(CallError::TimedOut { .. }) => "timeout".to_owned(),
            Err(CallError::Client(_)) => "error".to_owned(),
        };
        let labels =
            [("verb", target.verb.to_owned()), ("resource", target.resource.clone()), ("code", code)];
        self.calls.get_or_create(&labels).inc();
        result
    }
}

impl Service<Request<Body>> for Limited {
    type Response = Response<Body>;
    type Error = CallError;
    type Future = Pin<Box<dyn Future<Output = Result<Response<Body>, CallError>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), CallError>> {
        // Each call waits for its own token, so that an eviction never queues behind an acknowledgement.
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        Box::pin(self.clone().call(request))
    }
}
