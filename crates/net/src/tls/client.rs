//! The client side of the TLS handshake, and the check of the server's identity.

use std::io;
use std::sync::Arc;

use rustls_pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::access::REPLICAS;
use super::explain::{self, Explained};
use super::identity::{Identity, Peer, Role, Unknown};
use super::{Leaf, Summary, Tls};

/// The requirements on a server's certificate, in addition to being signed by a trusted CA.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Expect {
    /// The certificate names the dialled host. Third-party providers have no BigFleet identity.
    #[default]
    Host,
    /// The certificate names the dialled host and has this role.
    Role(Role),
    /// The certificate has exactly this identity. The host name is not checked.
    Identity(Identity),
    /// The certificate belongs to a coordinator replica. The host name is not checked, because replicas are
    /// dialled at the addresses to which one name resolves.
    Replica,
}

impl Expect {
    fn check(&self, peer: &Peer) -> Result<(), String> {
        let is = |holds: &dyn Fn(&Identity) -> bool| peer.0.as_ref().is_ok_and(holds);
        let required = match self {
            _ if matches!(peer.0, Err(Unknown::Denied(_))) => {
                return Err(format!("the server's identity {peer}"));
            }
            Self::Role(role) if !is(&|it| it.role == *role) => format!("a {}", role.name()),
            Self::Identity(identity) if !is(&|it| it == identity) => identity.to_string(),
            Self::Replica if !is(&|it| REPLICAS.contains(&it.role)) => "a coordinator".to_owned(),
            _ => return Ok(()),
        };
        Err(format!(
            "the server must be {required}, but its certificate shows: {peer}; check the address and its --tls-cert"
        ))
    }
}

impl Tls {
    /// Returns a clone that checks servers against `expect`.
    #[must_use]
    pub fn expecting(&self, expect: Expect) -> Self {
        Self { expect, ..self.clone() }
    }

    /// Returns the connection and the server's certificate.
    pub(crate) async fn connect(
        &self,
        host: ServerName<'static>,
        stream: TcpStream,
    ) -> io::Result<(Explained<TlsStream<TcpStream>>, Summary)> {
        let config = {
            let material = &self.current().material;
            let checks_host = matches!(self.expect, Expect::Host | Expect::Role(_));
            Arc::clone(if checks_host { &material.client } else { &material.client_of_any_host })
        };
        let stream = TlsConnector::from(config).connect(host, stream).await;
        let stream =
            stream.map_err(|error| io::Error::other(explain::handshake(&error, "server", &self.files)))?;
        let chain = stream.get_ref().1.peer_certificates();
        self.expect.check(&self.judge(&Leaf::of(chain))).map_err(io::Error::other)?;
        let summary = Summary::of(chain.unwrap_or_default());
        Ok((Explained::new(stream, Some(self.files.clone())), summary))
    }
}
