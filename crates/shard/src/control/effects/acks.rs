//! Builds the acknowledgements of Hello messages and roll-ups.

use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::{Acknowledgement, ShardMessage};

use crate::control::handler::handler;
use crate::control::state::{Context, Effects, Ownership};
use crate::io::{Lane, Output, SessionId};

handler! {
    /// Sends acknowledgements to operators.
    struct AckSender {
        reads { ctx: Context, ownership: Ownership }
        writes { effects: Effects }
    }
}

impl AckSender<'_> {
    /// Acknowledges an operator's message. `echo` names its kind.
    pub(crate) fn acknowledge(&mut self, session: SessionId, echo: &str, timestamp: i64, reason: String) {
        let message = self.acknowledgement(echo, timestamp, reason);
        self.effects.outputs.push_back(Output::Send { session, lane: Lane::Fifo, message });
    }

    /// Tells an operator that the replay of its machines is complete. The marker uses the replay's lane, so
    /// it arrives last. While a provider is missing it is another, after which the operator forgets no machine.
    pub(crate) fn send_resync_marker(&mut self, session: SessionId, is_complete: bool) {
        let echo = if is_complete { "resync" } else { "resync_partial" };
        let message = self.acknowledgement(echo, 0, String::new());
        self.effects.outputs.push_back(Output::Send {
            session,
            lane: Lane::Coalescing(echo.to_owned()),
            message,
        });
    }

    fn acknowledgement(&self, echo: &str, timestamp: i64, reason: String) -> Box<ShardMessage> {
        let ack = Acknowledgement {
            echo: echo.to_owned(),
            coordinator_term: self.ownership.coordinator_term(),
            shard_epoch: self.ctx.config.epoch,
            rollup_timestamp_unix_nanos: timestamp,
            reason,
            placement: echo == "hello",
            node_evidence: echo == "hello",
            pools: echo == "hello",
            providers: if echo == "hello" { self.ctx.provider_names.clone() } else { Vec::new() },
        };
        Box::new(ShardMessage { payload: Some(Payload::Ack(ack)) })
    }
}
