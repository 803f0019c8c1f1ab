//! The connection details that a server attaches to each request.

use std::net::SocketAddr;
use std::sync::Arc;

use super::identity::Peer;

/// The connection on which a request arrived.
#[derive(Debug, Clone)]
pub struct Connection {
    /// The client's address, if known.
    pub remote: Option<SocketAddr>,
    /// The client's identity; `None` on a server without TLS.
    pub peer: Option<Peer>,
    /// The client's certificate in DER; `None` on a server without TLS.
    pub certificate: Option<Arc<[u8]>>,
}
