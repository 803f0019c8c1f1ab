//! Calls `List` and keeps the response as bytes, so that hundreds of megabytes can be parsed in place.

use bigfleet_proto::v1alpha1::ListFilter;
use bytes::{Buf as _, Bytes};
use prost::Message as _;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::metadata::MetadataMap;
use tonic::transport::Channel;
use tonic::{GrpcMethod, Request, Response, Status};

const PATH: &str = "/bigfleet.v1alpha1.CapacityProvider/List";

/// Whether the provider says that it sent all machines. The provider kit does so when it cannot use a
/// revision; other providers say nothing.
pub(super) fn says_full(metadata: &MetadataMap) -> bool {
    metadata.get("bigfleet-list").is_some_and(|kind| kind == "full")
}

pub(super) async fn call(
    lists: &mut Grpc<Channel>,
    mut request: Request<ListFilter>,
) -> Result<Response<Bytes>, Status> {
    lists
        .ready()
        .await
        .map_err(|error| Status::unknown(format!("the connection to the provider is not ready: {error}")))?;
    request.extensions_mut().insert(GrpcMethod::new("bigfleet.v1alpha1.CapacityProvider", "List"));
    lists.unary(request, PathAndQuery::from_static(PATH), Raw).await
}

/// A codec that does not decode responses.
#[derive(Debug, Clone, Copy, Default)]
struct Raw;

impl Codec for Raw {
    type Encode = ListFilter;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Raw {
    type Item = ListFilter;
    type Error = Status;

    fn encode(&mut self, filter: ListFilter, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        filter.encode(buffer).map_err(|error| Status::internal(error.to_string()))
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    /// The transport calls this once it has the whole message, within its limit.
    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
