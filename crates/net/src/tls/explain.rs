//! Turns TLS failures into messages that name the cause and the remedy.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use rustls_pki_types::pem;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::rustls::{AlertDescription, CertificateError, Error};

use super::Files;
use crate::describe::is_hang_up;

pub(crate) const FLAGS: &str = "--tls-cert, --tls-key and --tls-ca";
/// The first bytes of a TLS alert. No HTTP/2 connection starts this way: it would announce a frame of 1.3 MB.
const ALERT_RECORD: [u8; 2] = [0x15, 0x03];

fn cause(error: &io::Error) -> Option<&Error> {
    error.get_ref()?.downcast_ref()
}

/// Explains why an `item`, such as `certificate`, could not be read from a PEM file.
pub(super) fn pem(error: &pem::Error, item: &str) -> String {
    match error {
        pem::Error::NoItemsFound => format!("contains no {item} in PEM format"),
        _ => "is not valid PEM; check that the file is complete".to_owned(),
    }
}

/// Explains why a certificate and a private key cannot be used together.
pub(super) fn pair(error: &Error) -> String {
    match error {
        Error::InconsistentKeys(_) => "the key does not belong to the certificate".to_owned(),
        Error::InvalidCertificate(_) => "the certificate is not a valid X.509 v3 certificate".to_owned(),
        Error::General(problem) => problem.clone(),
        other => other.to_string(),
    }
}

/// Explains why a handshake failed. `peer` is `client` or `server`, and `files` are this process's.
pub(crate) fn handshake(error: &io::Error, peer: &str, files: &Files) -> String {
    let plaintext = || format!("the {peer} does not speak TLS; give {FLAGS} to both sides or to neither");
    let (cert, ca) = (files.cert.display(), files.ca.display());
    match cause(error) {
        None if is_hang_up(error) => {
            format!("the connection was closed during the handshake, so probably {}", plaintext())
        }
        None => error.to_string(),
        Some(Error::InvalidMessage(_)) => plaintext(),
        Some(Error::NoCertificatesPresented) => format!("the {peer} sent no certificate; give it {FLAGS}"),
        Some(Error::PeerIncompatible(_) | Error::AlertReceived(AlertDescription::ProtocolVersion)) => {
            format!("the {peer} does not offer TLS 1.3, which BigFleet requires")
        }
        Some(Error::InvalidCertificate(problem)) => {
            let problem = match problem {
                CertificateError::UnknownIssuer | CertificateError::BadSignature => {
                    format!(
                        "is not signed by an authority in --tls-ca {ca}; issue both sides' certificates from one authority"
                    )
                }
                CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
                    "has expired; renew it".to_owned()
                }
                CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
                    "is not valid yet; check the clocks".to_owned()
                }
                CertificateError::Revoked => "is revoked in --tls-crl; issue a new one".to_owned(),
                CertificateError::NotValidForNameContext { expected, .. } => format!(
                    "does not name the host {}; dial a name that it has, or issue it again with that name",
                    expected.to_str()
                ),
                other => format!("cannot be used: {other}"),
            };
            format!("the {peer}'s certificate {problem}")
        }
        Some(Error::AlertReceived(alert)) => {
            let problem = match alert {
                AlertDescription::UnknownCA | AlertDescription::DecryptError => {
                    "its --tls-ca lacks the authority that signed it; issue both sides' certificates from one authority"
                }
                AlertDescription::CertificateExpired => {
                    "it has expired or is not valid yet; renew it, and check the clocks"
                }
                AlertDescription::CertificateRevoked => "it is revoked; issue a new one",
                _ => "see its log for the reason",
            };
            format!("the {peer} refused --tls-cert {cert}: {problem}")
        }
        Some(other) => other.to_string(),
    }
}

/// A client stream that turns a rejection on its first read into a clear error. In TLS 1.3 the client
/// finishes its handshake before the server has checked the client's certificate.
#[derive(Debug)]
pub(crate) struct Explained<S> {
    stream: S,
    /// `None` in plaintext.
    files: Option<Files>,
    answered: bool,
}

impl<S> Explained<S> {
    pub(crate) fn new(stream: S, files: Option<Files>) -> Self {
        Self { stream, files, answered: false }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Explained<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let read = ready!(Pin::new(&mut self.stream).poll_read(cx, buf));
        if std::mem::replace(&mut self.answered, true) {
            return Poll::Ready(read);
        }
        let problem = match (&read, &self.files) {
            (Err(error), Some(files)) if cause(error).is_some() => handshake(error, "server", files),
            (Ok(()), None) if buf.filled()[before..].starts_with(&ALERT_RECORD) => {
                buf.set_filled(before);
                format!("the server requires TLS; give {FLAGS}")
            }
            (Ok(()), _) if buf.filled()[before..].starts_with(b"HTTP/") => {
                buf.set_filled(before);
                let problem = "the server answers with HTTP/1; check that the address is a gRPC port, not a metrics port";
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, problem)));
            }
            _ => return Poll::Ready(read),
        };
        // Logged too, because a request that has not been sent yet only learns that the connection closed.
        tracing::warn!(problem, "the server refused the connection");
        Poll::Ready(Err(io::Error::new(io::ErrorKind::PermissionDenied, problem)))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Explained<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
