//! Checks of a process's own certificate, and the metrics of its transport.

use std::net::SocketAddr;
use std::time::{Duration, SystemTime};

use prometheus_client::registry::Registry;
use rustls_pki_types::CertificateDer;
use tokio_util::task::AbortOnDropHandle;

use super::guard::validity;
use super::identity::{Identity, Peer};
use super::{Error, Files, Tls};
use crate::metrics::{gauge, register};

/// How often the files are checked for changes while nobody connects.
const RELOAD_EVERY: Duration = Duration::from_secs(10);
const WARN_EVERY: Duration = Duration::from_secs(60 * 60);

/// The identity and validity period of a certificate.
#[derive(Debug, Clone)]
pub struct Summary {
    /// The owner's identity.
    pub peer: Peer,
    /// The start and end of the validity period; `None` if the certificate cannot be parsed.
    pub validity: Option<(SystemTime, SystemTime)>,
}

impl Summary {
    pub(super) fn of(chain: &[CertificateDer<'_>]) -> Self {
        Self { peer: Peer::of(Some(chain)), validity: chain.first().and_then(validity) }
    }

    /// Whether less than a day is left, or less than both two weeks and a fifth of its lifetime.
    #[must_use]
    pub fn needs_renewal(&self) -> bool {
        self.validity.is_some_and(|(begin, end)| {
            let fifth = end.duration_since(begin).unwrap_or_default() / 5;
            end < SystemTime::now() + fifth.clamp(Duration::from_hours(24), Duration::from_hours(14 * 24))
        })
    }

    /// Checks that the certificate has not expired and has one of `identities`. An empty list allows any.
    pub(super) fn check(&self, files: &Files, identities: &[Identity]) -> Result<(), Error> {
        let refuse = |text: String| Err(Error::file("tls-cert", &files.cert, &text));
        if let Some(Ok(ago)) = self.validity.map(|(_, end)| SystemTime::now().duration_since(end)) {
            return refuse(format!("the certificate expired {} hours ago; renew it", ago.as_secs() / 3600));
        }
        match identities.first() {
            Some(wanted) if !self.peer.0.as_ref().is_ok_and(|own| identities.contains(own)) => {
                refuse(format!(
                    "this process needs the URI SAN {}, but the certificate shows: {}; correct the id, or issue it \
                 with `bigfleet certs {wanted}`",
                    wanted.uri(),
                    self.peer
                ))
            }
            _ => Ok(()),
        }
    }
}

impl Tls {
    /// Summarizes the certificate currently in use.
    #[must_use]
    pub fn certificate(&self) -> Summary {
        self.current().material.own.clone()
    }

    /// Requires that the certificate has not expired and has one of these identities, or any if there are none. A
    /// replacement that fails this check is not loaded.
    ///
    /// # Errors
    /// Names the file, what it shows and the remedy.
    pub fn require_identity(&self, identities: Vec<Identity>) -> Result<(), Error> {
        let mut state = self.lock();
        state.material.own.check(&self.files, &identities)?;
        state.identities = identities;
        Ok(())
    }

    /// Registers `bigfleet_identity_rejected`, which counts the refusals of checks created by
    /// [`super::Access::new`].
    pub fn register_rejections(&self, registry: &mut Registry) {
        let help =
            "Calls refused because of the caller's identity, by call and reason; each is a security event";
        register(registry, "bigfleet_identity_rejected", help, self.rejections.clone());
    }
}

/// Registers the metrics of a component's transport. `listener` is its gRPC address, if it has one.
///
/// Until the result is dropped, changed files are loaded even while nobody connects, and a plaintext listener that other
/// machines can reach is logged every hour. Must run on a tokio runtime.
pub fn monitor(
    tls: Option<&Tls>,
    listener: Option<SocketAddr>,
    registry: &mut Registry,
) -> AbortOnDropHandle<()> {
    let exposed = listener.filter(|addr| tls.is_none() && !addr.ip().is_loopback());
    gauge(registry, "bigfleet_transport_secure", "1 if this process uses TLS, 0 if it uses plaintext")
        .set(i64::from(tls.is_some()));
    let help = "1 if this process serves plaintext gRPC on a non-loopback address, otherwise 0";
    gauge(registry, "bigfleet_insecure_transport", help).set(i64::from(exposed.is_some()));
    let tls = tls.inspect(|tls| tls.register(registry)).cloned();
    AbortOnDropHandle::new(tokio::spawn(async move {
        while let Some(tls) = &tls {
            tokio::time::sleep(RELOAD_EVERY).await;
            tls.look();
        }
        while let Some(addr) = exposed {
            tokio::time::sleep(WARN_EVERY).await;
            tracing::warn!(%addr, "serving without TLS: anyone who can reach this port has full access; configure TLS or \
                 use a trusted network");
        }
    }))
}
