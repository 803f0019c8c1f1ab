//! Operator frames as a shard decodes them: a roll-up is kept as raw bytes.
//!
//! The wire format is that of `OperatorMessage`, because protobuf encodes a message field and a bytes field alike.
//! The shard can then decode and validate only the rows that changed.

use bytes::Bytes;
use tonic::codec::{BufferSettings, Codec};
use tonic_prost::{ProstDecoder, ProstEncoder};

use crate::v1alpha1::{
    BootstrapBlobResponse, Hello, NodeObservation, OperatorStatus, ReclaimAck, ShardMessage,
};

/// An `OperatorMessage` whose roll-up is not decoded.
#[derive(Clone, PartialEq, prost::Message)]
pub struct OperatorFrame {
    /// The frame's content; `None` if it is absent or of an unknown kind.
    #[prost(oneof = "Payload", tags = "1, 2, 3, 4, 100, 101")]
    pub payload: Option<Payload>,
}

/// `OperatorMessage.payload`.
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum Payload {
    /// The first frame of a session.
    #[prost(message, tag = "1")]
    Hello(Hello),
    /// An encoded `ClusterCapacityNeeds`.
    #[prost(bytes = "bytes", tag = "2")]
    Rollup(Bytes),
    /// A bootstrap blob, or why there is none.
    #[prost(message, tag = "3")]
    BootstrapResponse(BootstrapBlobResponse),
    /// A drain has begun.
    #[prost(message, tag = "4")]
    ReclaimAck(ReclaimAck),
    /// The cluster's observation of a node.
    #[prost(message, tag = "100")]
    NodeObservation(NodeObservation),
    /// What the operator waits for.
    #[prost(message, tag = "101")]
    Status(OperatorStatus),
}

/// The standard protobuf codec with small buffers. A stream keeps its buffers until it closes, and a shard
/// has thousands of streams.
#[derive(Debug, Default)]
struct SessionCodec;

impl SessionCodec {
    const INITIAL_BYTES: usize = 512;
    /// Frames are handed to the transport once this many bytes are encoded.
    const BATCH_BYTES: usize = 1024;

    fn buffers() -> BufferSettings {
        BufferSettings::new(Self::INITIAL_BYTES, Self::BATCH_BYTES)
    }
}

impl Codec for SessionCodec {
    type Encode = ShardMessage;
    type Decode = OperatorFrame;
    type Encoder = ProstEncoder<ShardMessage>;
    type Decoder = ProstDecoder<OperatorFrame>;

    fn encoder(&mut self) -> Self::Encoder {
        ProstEncoder::new(Self::buffers())
    }

    fn decoder(&mut self) -> Self::Decoder {
        ProstDecoder::new(Self::buffers())
    }
}

#[allow(
    missing_docs,
    unreachable_pub,
    unused_qualifications,
    clippy::all,
    clippy::allow_attributes_without_reason,
    reason = "generated code"
)]
mod generated {
    include!(concat!(env!("OUT_DIR"), "/bigfleet.v1alpha1.Shard.rs"));
}

pub use generated::shard_server;
