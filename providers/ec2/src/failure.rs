//! Failed requests and unusable AWS resources, in words that fit into a pod's Events.

use std::error::Error;
use std::fmt;

use aws_sdk_ec2::error::{ProvideErrorMetadata, SdkError};
use bigfleet_provider_kit::backend;

const THROTTLED: [&str; 4] =
    ["RequestLimitExceeded", "RequestThrottled", "Throttling", "ThrottlingException"];
const DENIED: [&str; 3] = ["UnauthorizedOperation", "AccessDenied", "AccessDeniedException"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The request had no effect, and repeating it now would not help.
    Rejected,
    /// The request had no effect, and should be repeated.
    Throttled,
    /// The request may have had its effect.
    Unknown,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) kind: Kind,
    /// AWS's error code; empty if there is none.
    pub(crate) code: String,
    pub(crate) text: String,
}

impl Failure {
    /// A resource that the user must correct.
    pub(crate) fn invalid(text: impl Into<String>) -> Self {
        Self { kind: Kind::Rejected, code: String::new(), text: text.into() }
    }

    /// An error response to `action`, which is named as in IAM policies.
    pub(crate) fn response(action: &str, status: u16, code: &str, message: &str) -> Self {
        // EC2 reports a lack of capacity as a server error.
        let is_sold_out = code.starts_with("Insufficient") || code == "UnfulfillableCapacity";
        let kind = if THROTTLED.contains(&code) || status == 429 {
            Kind::Throttled
        } else if is_sold_out || ((400..500).contains(&status) && !code.starts_with("RequestTimeout")) {
            Kind::Rejected
        } else {
            Kind::Unknown
        };
        let text = if DENIED.contains(&code) {
            denial(action, message)
        } else {
            format!("{action} failed with {code}: {}", message.trim_end_matches('.'))
        };
        Self { kind, code: code.to_owned(), text }
    }

    fn of<E: ProvideErrorMetadata + Error + 'static>(action: &str, error: &SdkError<E>) -> Self {
        if let (Some(response), Some(code)) = (error.raw_response(), error.code()) {
            return Self::response(
                action,
                response.status().as_u16(),
                code,
                error.message().unwrap_or_default(),
            );
        }
        let causes = std::iter::successors(Some(error as &dyn Error), |cause| (*cause).source());
        let causes = Vec::from_iter(causes.map(ToString::to_string)).join(": ");
        let text =
            format!("{action} failed: {causes}; check the provider's credentials and its route to AWS");
        Self { kind: Kind::Unknown, code: String::new(), text }
    }

    pub(crate) fn is_denial(&self) -> bool {
        DENIED.contains(&self.code.as_str())
    }
}

/// Keeps the part that names the permission, which need not be `action`: a launch also needs `iam:PassRole`.
fn denial(action: &str, message: &str) -> String {
    let message = message.split(" Encoded authorization").next().unwrap_or_default();
    let denied = message.split_once("is not authorized to perform: ").map_or(action, |(_, denied)| denied);
    format!("the provider's IAM role may not perform {}; allow it", denied.trim_end_matches('.'))
}

/// Sends a request. The SDK's futures are boxed, because they have many kilobytes.
pub(crate) fn call<T, E: ProvideErrorMetadata + Error + 'static>(
    action: &'static str,
    request: impl Future<Output = Result<T, SdkError<E>>>,
) -> impl Future<Output = Result<T, Failure>> {
    let request = Box::pin(request);
    async move { request.await.map_err(|error| Failure::of(action, &error)) }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl From<Failure> for backend::Error {
    fn from(failure: Failure) -> Self {
        Self::new(failure.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_definite_answer_counts_as_a_rejection() {
        for (status, code, kind) in [
            (500, "InsufficientInstanceCapacity", Kind::Rejected),
            (400, "VcpuLimitExceeded", Kind::Rejected),
            (503, "RequestLimitExceeded", Kind::Throttled),
            (500, "InternalError", Kind::Unknown),
            (400, "RequestTimeout", Kind::Unknown),
        ] {
            assert_eq!(Failure::response("ec2:RunInstances", status, code, "").kind, kind, "{code}");
        }
    }

    #[test]
    fn a_denial_names_the_missing_permission_without_the_encoded_message() {
        let text =
            |message| Failure::response("ec2:RunInstances", 403, "UnauthorizedOperation", message).text;
        let detailed = "You are not authorized to perform this operation. User: arn:aws:sts::1:assumed-role/a/b is not \
            authorized to perform: iam:PassRole on resource: arn:aws:iam::1:role/n. Encoded authorization failure message: x";
        assert_eq!(
            text(detailed),
            "the provider's IAM role may not perform iam:PassRole on resource: arn:aws:iam::1:role/n; allow it"
        );
        assert_eq!(
            text("You are not authorized to perform this operation."),
            "the provider's IAM role may not perform ec2:RunInstances; allow it"
        );
    }
}
