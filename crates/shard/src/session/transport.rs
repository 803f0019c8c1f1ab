//! Puts the frames that sessions share onto their streams without a copy.
//!
//! tonic would encode a price list into a buffer for each stream, and the stream would keep that buffer.

use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::TryFutureExt as _;
use futures::future::MapOk;
use http_body::Frame;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::server::NamedService;

use crate::outbox::Outbox;

type Response = http::Response<Body>;

/// A gRPC service whose responses also carry the prices of the [`Outbox`] in their extensions.
#[derive(Debug, Clone)]
pub(crate) struct WithPrices<S>(pub(super) S);

impl<S: NamedService> NamedService for WithPrices<S> {
    const NAME: &'static str = S::NAME;
}

impl<S: Service<http::Request<Body>, Response = Response, Error = Infallible>> Service<http::Request<Body>>
    for WithPrices<S>
{
    type Response = Response;
    type Error = Infallible;
    type Future = MapOk<S::Future, fn(Response) -> Response>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        self.0.call(request).map_ok(|mut response| match response.extensions_mut().remove::<Outbox>() {
            Some(outbox) => response.map(|messages| Body::new(Frames { messages, outbox })),
            None => response,
        })
    }
}

struct Frames {
    /// Each of its chunks ends with a whole message.
    messages: Body,
    outbox: Outbox,
}

impl http_body::Body for Frames {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let next = Pin::new(&mut self.messages).poll_frame(cx);
        match next.is_pending().then(|| self.outbox.take_prices()).flatten() {
            Some(prices) => Poll::Ready(Some(Ok(Frame::data(prices.into_bytes())))),
            None => next,
        }
    }
}
