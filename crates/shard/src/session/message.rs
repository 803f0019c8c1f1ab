//! What the shell hands to the deciding thread.

use bigfleet_proto::gate::rollup::Update;
use bigfleet_proto::v1alpha1::ReclaimAck;
use bigfleet_types::UnixNanos;

use crate::control::{Control, Position};
use crate::io::{Input, SessionId};

/// An [`Input`], or a frame with extensions that `Input` has no room for.
#[derive(Debug)]
pub(crate) enum Message {
    Input(Input),
    Rollup { position: Position, timestamp_unix_nanos: i64, update: Result<Update, String> },
    ReclaimAck { session: SessionId, ack: ReclaimAck },
    Inspect(crate::inspect::Question),
}

impl From<Input> for Message {
    fn from(input: Input) -> Self {
        Self::Input(input)
    }
}

impl Message {
    pub(crate) fn deliver(self, core: &mut Control, now: UnixNanos) {
        match self {
            Self::Input(input) => core.handle(now, input),
            Self::Rollup { position, timestamp_unix_nanos, update } => {
                core.rollup(now, position, timestamp_unix_nanos, update);
            }
            Self::ReclaimAck { session, ack } => core.handle_reclaim_ack(now, session, &ack),
            Self::Inspect(question) => question.answer(core, now),
        }
    }
}
