//! The SDK's clients, with the usual chains for credentials, region and endpoint.

use std::time::Duration;

use aws_config::BehaviorVersion;
use aws_config::retry::RetryConfig;
use aws_config::timeout::TimeoutConfig;
use aws_sdk_ec2::types::Filter;
use aws_smithy_http_client::tls::{Provider, rustls_provider::CryptoMode};

/// How long a request waits for messages in the queue; the most that SQS allows.
pub(crate) const LONG_POLL_SECONDS: u16 = 20;
/// Leaves time for a second attempt before the kit gives up on a listing.
const ATTEMPT: Duration = Duration::from_secs(15);

pub(crate) struct Aws {
    pub(crate) region: String,
    pub(crate) ec2: aws_sdk_ec2::Client,
    /// Does not retry. The SDK would repeat stock-outs, and give up on a burst after a few throttled attempts.
    pub(crate) launcher: aws_sdk_ec2::Client,
    pub(crate) sqs: aws_sdk_sqs::Client,
}

impl Aws {
    pub(crate) async fn connect() -> Result<Self, String> {
        let https = aws_smithy_http_client::Builder::new().tls_provider(Provider::Rustls(CryptoMode::Ring));
        let timeouts = |attempt| TimeoutConfig::builder().operation_attempt_timeout(attempt).build();
        let loader = aws_config::defaults(BehaviorVersion::latest()).http_client(https.build_https());
        let shared = Box::pin(loader.timeout_config(timeouts(ATTEMPT)).load()).await;
        let region = shared.region().ok_or("no AWS region is configured; set AWS_REGION")?.to_string();
        let launcher = aws_sdk_ec2::config::Builder::from(&shared).retry_config(RetryConfig::disabled());
        let long_poll = ATTEMPT + Duration::from_secs(LONG_POLL_SECONDS.into());
        let sqs = aws_sdk_sqs::config::Builder::from(&shared).timeout_config(timeouts(long_poll));
        Ok(Self {
            region,
            ec2: aws_sdk_ec2::Client::new(&shared),
            launcher: aws_sdk_ec2::Client::from_conf(launcher.build()),
            sqs: aws_sdk_sqs::Client::from_conf(sqs.build()),
        })
    }
}

pub(crate) fn filter(name: &str, values: &[String]) -> Filter {
    Filter::builder().name(name).set_values(Some(values.to_vec())).build()
}
