//! gRPC between replicas.

pub(crate) mod client;
pub(crate) mod peers;
pub(crate) mod server;
