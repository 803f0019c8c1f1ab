//! Reads EC2's events from the SQS queue that EventBridge sends them to.

use std::time::Duration;

use aws_sdk_sqs::types::{DeleteMessageBatchRequestEntry, Message};
use bigfleet_provider_kit::single_use::Events;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::OnceCell;

use crate::aws::{Aws, LONG_POLL_SECONDS};
use crate::failure::{Failure, Kind, call};

/// A message that is not deleted returns after this time.
const HIDDEN_SECONDS: i32 = 15;
const RETRY: Duration = Duration::from_secs(5);

#[derive(Debug, PartialEq, Eq)]
enum Notice {
    /// The spot instance ends in two minutes.
    Interruption(String),
    /// The instance no longer runs.
    End(String),
}

fn parse(body: &str) -> Option<Notice> {
    let event: Value = serde_json::from_str(body).ok()?;
    let id = event["detail"]["instance-id"].as_str().filter(|_| event["source"] == "aws.ec2")?.to_owned();
    match (event["detail-type"].as_str()?, event["detail"]["state"].as_str()) {
        ("EC2 Spot Instance Interruption Warning", _) => Some(Notice::Interruption(id)),
        (
            "EC2 Instance State-change Notification",
            Some("stopping" | "stopped" | "shutting-down" | "terminated"),
        ) => Some(Notice::End(id)),
        _ => None,
    }
}

pub(crate) struct Queue {
    /// A name or a URL.
    name: String,
    url: OnceCell<String>,
    rejection: Mutex<Option<Failure>>,
}

impl Queue {
    pub(crate) fn new(name: &str) -> Self {
        let url = OnceCell::new_with(name.contains("://").then(|| name.to_owned()));
        Self { name: name.to_owned(), url, rejection: Mutex::default() }
    }

    /// Why interruptions would go unnoticed.
    pub(crate) fn problem(&self) -> Option<String> {
        self.rejection
            .lock()
            .as_ref()
            .map(|error| format!("cannot read the interruptionQueue {}: {error}", self.name))
    }

    /// Tries to read the queue, and leaves its messages to others.
    pub(crate) async fn probe(&self, aws: &Aws) -> Result<(), Failure> {
        self.receive(aws, 0, 0).await.map(drop)
    }

    async fn url(&self, aws: &Aws) -> Result<&String, Failure> {
        let find = || async {
            let found =
                call("sqs:GetQueueUrl", aws.sqs.get_queue_url().queue_name(&self.name).send()).await?;
            Ok(found.queue_url.unwrap_or_default())
        };
        self.url.get_or_try_init(find).await
    }

    async fn receive(
        &self,
        aws: &Aws,
        wait_seconds: u16,
        hidden_seconds: i32,
    ) -> Result<Vec<Message>, Failure> {
        let received = async {
            let request =
                aws.sqs.receive_message().queue_url(self.url(aws).await?).max_number_of_messages(10);
            let request = request.wait_time_seconds(wait_seconds.into()).visibility_timeout(hidden_seconds);
            call("sqs:ReceiveMessage", request.send()).await
        };
        let received = Box::pin(received).await;
        *self.rejection.lock() =
            received.as_ref().err().filter(|error| error.kind == Kind::Rejected).cloned();
        Ok(received?.messages.unwrap_or_default())
    }

    /// `is_running` says whether an instance is one of the provider's, and is believed to run.
    pub(crate) async fn follow(&self, aws: &Aws, events: &Events, is_running: impl Fn(&str) -> bool) {
        loop {
            if let Err(error) = self.handle_batch(aws, events, &is_running).await {
                tracing::warn!(queue = self.name, %error, "cannot read interruptions; trying again");
                tokio::time::sleep(RETRY).await;
            }
        }
    }

    async fn handle_batch(
        &self,
        aws: &Aws,
        events: &Events,
        is_running: &impl Fn(&str) -> bool,
    ) -> Result<(), Failure> {
        let mut done = Vec::new();
        for (place, message) in
            self.receive(aws, LONG_POLL_SECONDS, HIDDEN_SECONDS).await?.into_iter().enumerate()
        {
            match parse(message.body().unwrap_or_default()) {
                Some(Notice::Interruption(id)) => {
                    events.interrupted(&id);
                    // The warning stays in the queue while its instance runs, so that a restart does not lose it.
                    if is_running(&id) {
                        continue;
                    }
                }
                // Events can be late or repeated, so only a listing decides that a host is gone.
                Some(Notice::End(id)) if is_running(&id) => events.changed(),
                _ => {}
            }
            let entry = DeleteMessageBatchRequestEntry::builder().id(place.to_string());
            done.extend(entry.set_receipt_handle(message.receipt_handle).build().ok());
        }
        if !done.is_empty() {
            let request =
                aws.sqs.delete_message_batch().queue_url(self.url(aws).await?).set_entries(Some(done));
            // The warnings matter more than the deletion, so the next batch is read without a pause.
            if let Err(error) = call("sqs:DeleteMessage", request.send()).await {
                tracing::warn!(queue = self.name, %error, "cannot delete messages; they will be read again");
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_warnings_and_ends_of_instances_are_notices() {
        let event = |source: &str, kind: &str, state: &str| {
            let detail = json!({"instance-id": "i-1", "state": state});
            parse(&json!({"source": source, "detail-type": kind, "detail": detail}).to_string())
        };
        let (warning, change) =
            ("EC2 Spot Instance Interruption Warning", "EC2 Instance State-change Notification");
        assert_eq!(event("aws.ec2", warning, ""), Some(Notice::Interruption("i-1".to_owned())));
        assert_eq!(event("aws.ec2", change, "stopped"), Some(Notice::End("i-1".to_owned())));
        assert_eq!(event("aws.ec2", change, "running"), None);
        assert_eq!(event("aws.ec2", "EC2 Instance Rebalance Recommendation", ""), None);
        assert_eq!(event("other", warning, ""), None);
        assert_eq!(["", "[]", "{\"detail\": 1}"].map(parse), [None, None, None]);
    }
}
