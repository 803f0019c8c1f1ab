//! The client's side of a handshake, and what it expects of the server.

use std::io;
use std::sync::Arc;

use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::client::WebPkiServerVerifier;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};

use super::access::REPLICAS;
use super::explain::{self, Explained};
use super::identity::{Identity, Peer, Role, Unknown};
use super::{Leaf, Summary, Tls};

/// What a client requires of a server's certificate, beside the authority.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum Expect {
    /// It names the dialled host. Public providers have no BigFleet identity.
    #[default]
    Host,
    /// It names the dialled host and has this role.
    Role(Role),
    /// It has exactly this identity, whatever host it names.
    Identity(Identity),
    /// It is a coordinator replica's, whatever host it names: replicas are dialled at the addresses to which one name
    /// resolves.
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
    /// The same certificates, for connections to a certain kind of server.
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

/// Verifies everything but the host name. The caller checks the identity instead.
#[derive(Debug)]
pub(super) struct AnyHost(pub(super) Arc<WebPkiServerVerifier>);

impl ServerCertVerifier for AnyHost {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        use CertificateError::{NotValidForName, NotValidForNameContext};
        match self.0.verify_server_cert(leaf, intermediates, host, ocsp, now) {
            // rustls checks the name last, after the chain, the validity and revocation.
            Err(Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. })) => {
                Ok(ServerCertVerified::assertion())
            }
            other => other,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, leaf, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, leaf, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}
