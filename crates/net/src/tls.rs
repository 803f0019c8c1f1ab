//! Mutual TLS 1.3, with one certificate, key and CA bundle for all connections of a process.
//!
//! Servers and clients verify each other against the same bundle. A peer's [`identity`] is in its certificate; a
//! server authorizes it with [`access`] rules, and a client with [`Expect`].
//!
//! Changed files are reloaded and apply to new connections. If a reload fails, the previous files stay in use.
//! Revocation lists and the deny list ([`Guards`]) also close open connections.

pub mod access;
mod any_host;
mod client;
pub(crate) mod connection;
pub(crate) mod explain;
mod guard;
pub mod identity;
#[cfg(feature = "issue")]
pub mod issue;
pub mod keys;
mod material;
mod own;
mod renewal;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use rustls_pki_types::CertificateDer;
use tokio_rustls::rustls::ServerConfig;

use crate::describe;
use crate::metrics::{Labels, register};

pub use access::Access;
pub use client::Expect;
pub use guard::Guards;
pub(crate) use guard::Leaf;
pub use identity::{Identity, Peer, Role};
use material::{Material, Stamp};
pub use own::{Summary, monitor};
pub use renewal::Refusal;

/// Minimum time between two checks for changed files.
const RELOAD_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Time between two warnings that this process's certificate expires soon.
const WARN_EVERY: Duration = Duration::from_secs(60 * 60);
/// Expiry warnings begin when less than `1 / LAST_PART` of the certificate's lifetime remains.
const LAST_PART: u32 = 5;

/// An invalid TLS configuration.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Only some of the three TLS flags are set.
    #[error(
        "{missing} must be set together with {given}: TLS needs all of --tls-cert, --tls-key and --tls-ca"
    )]
    Partial {
        /// The flags that are set.
        given: String,
        /// The flags that are missing.
        missing: String,
    },
    /// TLS is required but not configured.
    #[error("--require-tls: there is no TLS configuration; give --tls-cert, --tls-key and --tls-ca")]
    Required,
    /// A flag that requires TLS is set without TLS.
    #[error("--{flag}: there is no TLS configuration; give --tls-cert, --tls-key and --tls-ca too")]
    Plaintext {
        /// The flag.
        flag: &'static str,
    },
    /// A file is unreadable or has invalid content.
    #[error("--{flag} {path}: {problem}")]
    File {
        /// The flag that names the file.
        flag: &'static str,
        /// The file.
        path: PathBuf,
        /// A description of the problem.
        problem: String,
    },
    /// The certificate and key cannot be used together.
    #[error("--tls-cert {cert} and --tls-key {key} cannot be used: {problem}")]
    Pair {
        /// The certificate's file.
        cert: PathBuf,
        /// The key's file.
        key: PathBuf,
        /// A description of the problem.
        problem: String,
    },
}

impl Error {
    fn file(flag: &'static str, path: &Path, problem: &dyn std::fmt::Display) -> Self {
        Self::File { flag, path: path.to_owned(), problem: problem.to_string() }
    }
}

/// The paths of the certificate, key and CA bundle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Files {
    /// The certificate with its chain.
    pub cert: PathBuf,
    /// Its private key.
    pub key: PathBuf,
    /// The bundle of trusted CA certificates.
    pub ca: PathBuf,
}

impl Files {
    /// Combines `--tls-cert`, `--tls-key` and `--tls-ca`. Returns `None` if none is set.
    ///
    /// # Errors
    /// Only some flags are set. A typo must not silently disable TLS.
    pub fn from_flags(
        cert: Option<PathBuf>,
        key: Option<PathBuf>,
        ca: Option<PathBuf>,
    ) -> Result<Option<Self>, Error> {
        let flags =
            [("--tls-cert", cert.is_some()), ("--tls-key", key.is_some()), ("--tls-ca", ca.is_some())];
        let named = |set| {
            let names = flags.iter().filter(|(_, is_set)| *is_set == set).map(|(name, _)| *name);
            names.collect::<Vec<_>>().join(", ")
        };
        match (cert, key, ca) {
            (None, None, None) => Ok(None),
            (Some(cert), Some(key), Some(ca)) => Ok(Some(Self { cert, key, ca })),
            _ => Err(Error::Partial { given: named(true), missing: named(false) }),
        }
    }

    /// Replaces every `{id}` in the paths with `id`, so that replicas with separate certificates can share
    /// one command line.
    #[must_use]
    pub fn of_id(self, id: &str) -> Self {
        let named = |path: PathBuf| match path.to_str() {
            Some(text) if text.contains("{id}") => text.replace("{id}", id).into(),
            _ => path,
        };
        Self { cert: named(self.cert), key: named(self.key), ca: named(self.ca) }
    }
}

/// The certificate, key and CA bundle currently in use. Clones share them.
#[derive(Debug, Clone)]
pub struct Tls {
    files: Files,
    guards: Guards,
    state: Arc<Mutex<State>>,
    not_after: Gauge,
    reloads: Family<Labels<1>, Counter>,
    rejections: access::Rejections,
    expect: Expect,
}

#[derive(Debug)]
struct State {
    material: Material,
    stamp: Stamp,
    last_checked: Instant,
    warned: Option<Instant>,
    /// A reloaded certificate must have one of these identities. Empty means any.
    identities: Vec<Identity>,
    /// From [`Tls::use_renewed`]. It outlasts a reload of the files.
    renewed: Option<CertificateDer<'static>>,
}

/// Two values are equal if they share the same state, as clones do.
impl PartialEq for Tls {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.state, &other.state)
    }
}

impl Tls {
    /// Reads and checks the files.
    ///
    /// # Errors
    /// A file is unreadable or lacks the expected PEM item, or the key does not match the certificate.
    pub fn load(files: Files) -> Result<Self, Error> {
        Self::guarded(files, Guards::default())
    }

    /// Builds the configuration from the TLS flags. Returns `None` for plaintext.
    ///
    /// # Errors
    /// As [`Tls::load`]. Without `files`, also when `require` is set or `guards` names a file.
    pub fn from_flags(files: Option<Files>, guards: Guards, require: bool) -> Result<Option<Self>, Error> {
        let Some(files) = files else {
            return match (require, &guards.crl, &guards.denylist) {
                (true, ..) => Err(Error::Required),
                (_, Some(_), _) => Err(Error::Plaintext { flag: "tls-crl" }),
                (_, _, Some(_)) => Err(Error::Plaintext { flag: "identity-denylist" }),
                _ => Ok(None),
            };
        };
        Self::guarded(files, guards).map(Some)
    }

    /// As [`Tls::load`], with revocation lists and a deny list.
    ///
    /// # Errors
    /// As [`Tls::load`].
    pub fn guarded(files: Files, guards: Guards) -> Result<Self, Error> {
        let stamp = Stamp::of(&files, &guards);
        let material = Material::read(&files, &guards, None)?;
        let state = State {
            material,
            stamp,
            last_checked: Instant::now(),
            warned: None,
            identities: Vec::new(),
            renewed: None,
        };
        let state = Arc::new(Mutex::new(state));
        let (not_after, reloads, rejections, expect) = Default::default();
        let tls = Self { files, guards, state, not_after, reloads, rejections, expect };
        tls.report_expiry(&mut tls.lock());
        Ok(tls)
    }

    /// Registers the certificate's expiry time under its two names, and `bigfleet_tls_reload`.
    pub fn register(&self, registry: &mut Registry) {
        let help = "Expiry time of the certificate in use, in Unix seconds";
        register(registry, "bigfleet_tls_cert_not_after_seconds", help, self.not_after.clone());
        let role = self.lock().material.own.peer.0.as_ref().map_or("none", |identity| identity.role.name());
        let not_after = self.not_after.clone();
        let by_role = registry.sub_registry_with_label(("role".into(), role.into()));
        register(
            by_role,
            "bigfleet_tls_certificate_expiry_seconds",
            "The same, with the certificate's role",
            not_after,
        );
        for result in ["ok", "failed"] {
            drop(self.reloads.get_or_create(&[("result", result)]));
        }
        let help = "Reloads of changed TLS files, by result (ok or failed); after a failure the previous files \
             stay in use";
        register(registry, "bigfleet_tls_reload", help, self.reloads.clone());
    }

    /// Reloads changed files and warns if the certificate expires soon. Servers call it periodically, and
    /// each handshake does the same check.
    pub fn look(&self) {
        drop(self.current());
    }

    /// The certificate in use, in DER.
    #[must_use]
    pub fn certificate_der(&self) -> Vec<u8> {
        self.current().material.leaf.to_vec()
    }

    /// Uses a renewed certificate, given in DER, for new connections. The files are not changed. Their certificate
    /// applies again if it gets another key or a later expiry.
    ///
    /// # Errors
    /// It has another key or identity than the certificate in use, expires sooner, or is not valid under the CA
    /// bundle; or the files cannot be read. Nothing changes then.
    pub fn use_renewed(&self, certificate: &[u8]) -> Result<(), Refusal> {
        let renewed = CertificateDer::from(certificate.to_vec());
        let mut state = self.current();
        renewal::check(&renewed, &state.material.leaf, &*state.material.clients)?;
        let material = Material::read(&self.files, &self.guards, Some(&renewed));
        let material = material.map_err(|error| Refusal(error.to_string()))?;
        if material.leaf != renewed {
            return Err(Refusal("the TLS files have changed meanwhile".to_owned()));
        }
        (state.material, state.renewed) = (material, Some(renewed));
        self.report_expiry(&mut state);
        Ok(())
    }

    pub(crate) fn server(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.current().material.server)
    }

    pub(crate) fn files(&self) -> &Files {
        &self.files
    }

    /// Returns the identity of a new connection's peer, after applying the deny list.
    pub(crate) fn judge(&self, leaf: &Leaf) -> Peer {
        self.current().material.guarded.judge(leaf.peer.clone())
    }

    /// Returns the reason to close an open connection now, or `None` if it may stay open.
    pub(crate) fn ends(&self, leaf: &Leaf) -> Option<&'static str> {
        self.current().material.guarded.ends(leaf, SystemTime::now())
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn current(&self) -> MutexGuard<'_, State> {
        let mut state = self.lock();
        if state.last_checked.elapsed() >= RELOAD_CHECK_INTERVAL {
            state.last_checked = Instant::now();
            let stamp = Stamp::of(&self.files, &self.guards);
            if stamp != state.stamp {
                // Update the stamp even if loading fails, so that the same broken files are not read again.
                state.stamp = stamp;
                let read =
                    Material::read(&self.files, &self.guards, state.renewed.as_ref()).and_then(|material| {
                        // An unchanged certificate is not checked, so that its expiry cannot block a new deny list.
                        if material.own.validity != state.material.own.validity
                            || material.own.peer != state.material.own.peer
                        {
                            material.own.check(&self.files, &state.identities)?;
                        }
                        Ok(material)
                    });
                let result = match read {
                    Ok(material) => {
                        state.material = material;
                        tracing::info!(cert = %self.files.cert.display(), "reloaded the TLS files");
                        "ok"
                    }
                    Err(error) => {
                        tracing::warn!(%error, "cannot reload the TLS files; the previous ones stay in use");
                        "failed"
                    }
                };
                self.reloads.get_or_create(&[("result", result)]).inc();
            }
            self.report_expiry(&mut state);
        }
        state
    }

    /// Updates the expiry gauge, and logs a warning near the end of the certificate's lifetime.
    fn report_expiry(&self, state: &mut State) {
        let Some((begin, end)) = state.material.own.validity else { return };
        let since_1970 = end.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        self.not_after.set(i64::try_from(since_1970.as_secs()).unwrap_or(i64::MAX));
        let life = end.duration_since(begin).unwrap_or_default();
        let left = end.duration_since(SystemTime::now()).unwrap_or_default();
        if left < life / LAST_PART && state.warned.is_none_or(|at| at.elapsed() >= WARN_EVERY) {
            state.warned = Some(Instant::now());
            let cert = self.files.cert.display();
            let expires_in = describe::duration(left);
            tracing::warn!(%cert, %expires_in, "the TLS certificate expires soon; renew it");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_command_line_serves_replicas_with_a_certificate_each() {
        let path = |text: &str| Some(PathBuf::from(text));
        let files =
            Files::from_flags(path("/tls/{id}/tls.crt"), path("/tls/{id}/tls.key"), path("/tls/ca.crt"));
        let files = files.unwrap().unwrap().of_id("shard-3");
        assert_eq!(files.cert, PathBuf::from("/tls/shard-3/tls.crt"));
        assert_eq!(files.key, PathBuf::from("/tls/shard-3/tls.key"));
        assert_eq!(files.ca, PathBuf::from("/tls/ca.crt"));
    }
}
