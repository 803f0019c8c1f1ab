//! A connection that is carried by the messages of a gRPC stream, and an HTTP/2 server for it.

use std::convert::Infallible;
use std::pin::pin;

use futures::{FutureExt as _, Stream, StreamExt as _};
use hyper::body::{Body, Incoming};
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, DuplexStream, WriteHalf};
use tower::BoxError;

use crate::limits;

/// The metadata of a tunnel with the id of its cluster.
pub const CLUSTER_ID: &str = "bigfleet-cluster-id";
/// The metadata of a tunnel with Karpenter's Service, as `NAMESPACE/NAME:PORT`.
pub const KARPENTER_SERVICE: &str = "bigfleet-karpenter-service";
/// The most data in one message.
const CHUNK_BYTES: usize = 32 << 10;
/// The size limit of a message.
pub const MESSAGE_BYTES: usize = 2 * CHUNK_BYTES;

/// Passes received messages to the connection of [`pipe`].
#[derive(Debug)]
pub struct Receiver(WriteHalf<DuplexStream>);

impl Receiver {
    /// Runs until the messages or the connection end.
    pub async fn run(mut self, messages: impl Stream<Item = impl AsRef<[u8]>>) {
        let mut messages = pin!(messages);
        while let Some(data) = messages.next().await {
            if self.0.write_all(data.as_ref()).await.is_err() {
                return;
            }
        }
        // It fails only if the connection is closed already.
        let _ = self.0.shutdown().await;
    }
}

/// A connection, the messages with what is written to it, and the receiver of what it reads.
pub fn pipe() -> (DuplexStream, impl Stream<Item = Vec<u8>> + Send + 'static, Receiver) {
    let (connection, other_end) = tokio::io::duplex(CHUNK_BYTES);
    let (reader, writer) = tokio::io::split(other_end);
    let sent = futures::stream::unfold(reader, |mut reader| async move {
        let mut data = Vec::with_capacity(CHUNK_BYTES);
        matches!(reader.read_buf(&mut data).await, Ok(1..)).then_some((data, reader))
    });
    (connection, sent, Receiver(writer))
}

/// Answers the HTTP/2 requests of one connection, until it ends.
///
/// # Errors
/// The connection has failed.
pub async fn serve<B, F>(
    connection: impl AsyncRead + AsyncWrite + Unpin,
    answer: impl Fn(Request<Incoming>) -> F,
) -> hyper::Result<()>
where
    F: Future<Output = Response<B>> + Send + 'static,
    B: Body<Data: Send, Error: Into<BoxError>> + Send + 'static,
{
    let service = hyper::service::service_fn(move |request| answer(request).map(Ok::<_, Infallible>));
    let mut server = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
    server
        .max_header_list_size(limits::HEADER_BYTES)
        .serve_connection(TokioIo::new(connection), service)
        .await
}
