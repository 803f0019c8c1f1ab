//! One session, from dialling to its end.

use std::sync::atomic::Ordering;

use bigfleet_net::{channel, limits};
use bigfleet_proto::REDIRECT_KEY;
use bigfleet_proto::v1alpha1::shard_client::ShardClient;
use bigfleet_proto::v1alpha1::{Hello, OperatorMessage, operator_message, shard_message};
use futures::{Stream, StreamExt, stream};
use tokio::sync::mpsc;
use tonic::Status;

use super::delay::End;
use super::{Event, Handle, Options};
use crate::io::Input;

pub(super) struct Outcome {
    pub(super) end: End,
    /// Whether the shard answered our hello.
    pub(super) greeted: bool,
    /// Whether the stream was ever opened.
    pub(super) was_up: bool,
    /// The address of the cluster's shard, if this one refused the session and named it.
    pub(super) redirect: Option<String>,
}

impl Outcome {
    pub(super) fn new(end: End, was_up: bool) -> Self {
        Self { end, greeted: false, was_up, redirect: None }
    }

    fn ended_by(self, status: &Status) -> Self {
        let redirect = status.metadata().get(REDIRECT_KEY).and_then(|value| value.to_str().ok());
        let redirect = redirect.filter(|address| !address.is_empty()).map(str::to_owned);
        Self { end: End::of(status), redirect, ..self }
    }
}

/// Runs session number `session` until it ends. Dropping the future drops the stream and the connection.
pub(super) async fn run(
    options: &Options,
    address: &str,
    handle: &Handle,
    session: u64,
    events: &mpsc::Sender<Event>,
) -> Outcome {
    let down = |end| Outcome::new(end, false);
    let channel = match channel::connect_lazy(address, &options.channel) {
        Ok(channel) => channel,
        Err(error) => return down(End::Lost(error.to_string())),
    };
    // The encoder needs no size limit, because an oversized roll-up never reaches the queue.
    let mut client = ShardClient::new(channel)
        .max_decoding_message_size(limits::OPERATOR_FRAME_BYTES)
        .max_encoding_message_size(usize::MAX);
    handle.queues.open(session);
    let call = client.session(outgoing(handle, session, events));
    let mut frames = match tokio::time::timeout(options.channel.connect_timeout, call).await {
        Ok(Ok(response)) => response.into_inner(),
        Ok(Err(status)) => return down(End::Stopped).ended_by(&status),
        Err(_) => {
            let wait = options.channel.connect_timeout;
            return down(End::Lost(format!(
                "the shard did not open the stream within {}",
                bigfleet_net::describe::duration(wait)
            )));
        }
    };
    let mut outcome = Outcome::new(End::Stopped, true);
    handle.counters.set_connected_since(Some(tokio::time::Instant::now()));
    handle.counters.connected.store(true, Ordering::Relaxed);
    if events.send(Event { session, input: Input::Connected }).await.is_err() {
        return outcome;
    }
    let mut dropped = std::pin::pin!(handle.queues.dropped(session));
    loop {
        let frame = tokio::select! {
            frame = frames.message() => frame,
            reason = &mut dropped => {
                outcome.end = End::Lost(reason);
                return outcome;
            }
        };
        match frame {
            Ok(Some(frame)) => {
                if let Some(shard_message::Payload::Ack(ack)) = &frame.payload
                    && ack.echo == "hello"
                {
                    outcome.greeted = true;
                    report_unknown_providers(&handle.hello.providers, &ack.providers);
                }
                let input = Input::Frame(Box::new(frame));
                if events.send(Event { session, input }).await.is_err() {
                    return outcome;
                }
            }
            Ok(None) => {
                outcome.end = End::Lost("the shard ended the stream".to_owned());
                return outcome;
            }
            Err(status) => return outcome.ended_by(&status),
        }
    }
}

fn report_unknown_providers(wanted: &[String], known: &[String]) {
    let unnamed = [bigfleet_types::provider::DEFAULT.to_owned()];
    let [wanted, known] = [wanted, known].map(|names| if names.is_empty() { &unnamed[..] } else { names });
    for name in wanted.iter().filter(|name| !known.contains(name)) {
        tracing::warn!("the shard has no provider {name}; set --providers to some of: {}", known.join(","));
    }
}

/// The outgoing stream: Hello, then the queued frames. The transport pulls, so a roll-up can be replaced by a
/// newer one until it is encoded.
fn outgoing(
    handle: &Handle,
    session: u64,
    events: &mpsc::Sender<Event>,
) -> impl Stream<Item = OperatorMessage> + Send + use<> {
    let hello = Hello::clone(&handle.hello);
    let hello = OperatorMessage { payload: Some(operator_message::Payload::Hello(hello)) };
    let (handle, events) = (handle.clone(), events.clone());
    let queued = stream::unfold((handle, events), move |(handle, events)| async move {
        let frame = handle.queues.next(session).await?;
        if let Some(operator_message::Payload::Rollup(rollup)) = &frame.payload {
            handle.counters.rollups_sent.fetch_add(1, Ordering::Relaxed);
            let timestamp_unix_nanos = rollup.timestamp_unix_nanos;
            let input = Input::RollupWritten { timestamp_unix_nanos };
            // If the receiver is gone, the session is ending anyway.
            events.send(Event { session, input }).await.ok()?;
        }
        Some((frame, (handle, events)))
    });
    stream::once(std::future::ready(hello)).chain(queued)
}
