//! The `Retry-After` header.
//!
//! API Priority and Fairness sends it with a plain-text body, and the client library keeps only the body of an error.

use std::time::Duration;

use http::header::{CONTENT_LENGTH, RETRY_AFTER};
use http::response::Parts;
use http::{Response, StatusCode};
use kube::client::Body;
use serde_json::{Value, json};

/// The delay after a 429 response without `Retry-After`.
const DEFAULT_DELAY: Duration = Duration::from_secs(1);
/// Caps the delay before a retry, so that a faulty proxy cannot stall a list for hours.
const MAX_DELAY: Duration = Duration::from_secs(60);

/// Parses the header as seconds. The API server never sends the date form.
fn retry_after(headers: &http::HeaderMap) -> Option<u32> {
    headers.get(RETRY_AFTER)?.to_str().ok()?.trim().parse().ok()
}

/// How long to wait before repeating a read; `None` when the response is final.
pub(super) fn retry_delay<B>(response: &Response<B>) -> Option<Duration> {
    let asked =
        retry_after(response.headers()).map(|seconds| Duration::from_secs(seconds.into()).min(MAX_DELAY));
    match response.status() {
        StatusCode::TOO_MANY_REQUESTS => Some(asked.unwrap_or(DEFAULT_DELAY)),
        status if status.is_server_error() => asked,
        _ => None,
    }
}

/// Rewrites an error response that has the header into a `Status` with `details.retryAfterSeconds`.
pub(super) fn with_delay_in_body(head: &Parts, body: &[u8]) -> Option<Response<Body>> {
    let seconds = retry_after(&head.headers).filter(|_| head.status.as_u16() >= 400)?;
    let parsed = serde_json::from_slice::<Value>(body).ok().filter(|status| status["kind"] == "Status");
    let mut status = parsed.unwrap_or_else(|| {
        json!({ "status": "Failure", "code": head.status.as_u16(), "message": String::from_utf8_lossy(body).trim() })
    });
    if !status["details"].is_object() {
        status["details"] = json!({});
    }
    status["details"]["retryAfterSeconds"] = json!(seconds);
    let mut head = head.clone();
    head.headers.remove(CONTENT_LENGTH);
    Some(Response::from_parts(head, Body::from(status.to_string().into_bytes())))
}
