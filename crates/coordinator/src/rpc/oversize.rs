//! Answers a request above the size limit with RESOURCE_EXHAUSTED, as gRPC specifies. tonic says OUT_OF_RANGE, a code
//! that the services themselves never use.

use std::task::{Context, Poll};

use futures::TryFutureExt as _;
use futures::future::MapOk;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::{Request, Response};
use tonic::server::NamedService;
use tonic::{Code, Status};

#[derive(Debug, Clone)]
pub(super) struct Oversize<S>(pub(super) S);

impl<S: NamedService> NamedService for Oversize<S> {
    const NAME: &'static str = S::NAME;
}

impl<S: Service<Request<Body>, Response = Response<Body>>> Service<Request<Body>> for Oversize<S> {
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = MapOk<S::Future, fn(Response<Body>) -> Response<Body>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        self.0.call(request).map_ok(|response| match Status::from_header_map(response.headers()) {
            Some(status) if status.code() == Code::OutOfRange => {
                Status::resource_exhausted(status.message()).into_http()
            }
            _ => response,
        })
    }
}
