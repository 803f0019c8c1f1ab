//! A frame that is encoded once for all the sessions that get it.

use bigfleet_proto::v1alpha1::ShardMessage;
use bigfleet_proto::v1alpha1::shard_message::Payload;
use bytes::{BufMut as _, Bytes, BytesMut};
use prost::Message as _;

/// gRPC puts a flag for compression and a 32-bit length before each message.
const PREFIX_BYTES: usize = 5;

/// A `ShardMessage` as it is on a gRPC stream. Clones share the bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SharedFrame(Bytes);

impl SharedFrame {
    pub(crate) fn new(payload: Payload) -> Self {
        let message = ShardMessage { payload: Some(payload) };
        let length = message.encoded_len();
        let mut bytes = BytesMut::with_capacity(PREFIX_BYTES + length);
        bytes.put_u8(0);
        bytes.put_u32(u32::try_from(length).unwrap_or(u32::MAX));
        message.encode_raw(&mut bytes);
        Self(bytes.freeze())
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn into_bytes(self) -> Bytes {
        self.0
    }

    pub(crate) fn decode(&self) -> ShardMessage {
        // The bytes are this module's own encoding.
        ShardMessage::decode(&self.0[PREFIX_BYTES..]).unwrap_or_default()
    }
}

/// The prices that a session is sent at one time.
#[derive(Debug, Clone, Default)]
pub(crate) struct PriceFrames {
    /// A `PriceList`.
    pub(crate) whole: Option<SharedFrame>,
    /// The `PriceChanges` to that list, or to the session's last one.
    pub(crate) changes: Option<SharedFrame>,
}

impl PriceFrames {
    /// Takes over from frames that have not been sent. New changes still need the list that they refer to.
    pub(crate) fn replace(&mut self, newer: Self) {
        *self = Self { whole: newer.whole.or(self.whole.take()), changes: newer.changes };
    }

    pub(crate) fn pop(&mut self) -> Option<SharedFrame> {
        self.whole.take().or_else(|| self.changes.take())
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &SharedFrame> {
        self.whole.iter().chain(&self.changes)
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_proto::v1alpha1::{PriceChange, PriceChanges, PriceList};

    use super::*;

    #[test]
    fn a_session_that_reads_nothing_holds_one_list_and_its_last_changes() {
        let list = SharedFrame::new(Payload::PriceList(PriceList::default()));
        let changes = |position| {
            let offerings = vec![PriceChange { position, ..PriceChange::default() }];
            SharedFrame::new(Payload::PriceChanges(PriceChanges { offerings }))
        };
        let mut waiting = PriceFrames { whole: Some(list.clone()), changes: None };
        (0..9).for_each(|n| waiting.replace(PriceFrames { whole: None, changes: Some(changes(n)) }));
        assert_eq!(Vec::from_iter(waiting.iter().cloned()), [list, changes(8)]);
    }
}
