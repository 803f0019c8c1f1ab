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
mod material;
mod own;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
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

/// How often the files are looked at, at most.
const RELOAD_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How often the end of our own certificate is warned of.
const WARN_EVERY: Duration = Duration::from_secs(60 * 60);
/// The part of a certificate's life that is left when warnings begin: one in so many.
const LAST_PART: u32 = 5;

/// Why TLS cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Only a part of the three flags.
    #[error(
        "{missing} must be set together with {given}: TLS needs all of --tls-cert, --tls-key and --tls-ca"
    )]
    Partial {
        /// The flags that are set.
        given: String,
        /// The flags that are not.
        missing: String,
    },
    /// Plaintext, where it is not allowed.
    #[error("--require-tls: there is no TLS configuration; give --tls-cert, --tls-key and --tls-ca")]
    Required,
    /// A flag that means something with TLS only.
    #[error("--{flag}: there is no TLS configuration; give --tls-cert, --tls-key and --tls-ca too")]
    Plaintext {
        /// The flag.
        flag: &'static str,
    },
    /// A file cannot be read as what it should be.
    #[error("--{flag} {path}: {problem}")]
    File {
        /// The flag that names it.
        flag: &'static str,
        /// The file.
        path: PathBuf,
        /// What is wrong.
        problem: String,
    },
    /// The files do not fit together.
    #[error("--tls-cert {cert} and --tls-key {key} cannot be used: {problem}")]
    Pair {
        /// The certificate's file.
        cert: PathBuf,
        /// The key's file.
        key: PathBuf,
        /// What is wrong.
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
    /// The authorities that are trusted.
    pub ca: PathBuf,
}

impl Files {
    /// What the three flags say together: `None` when none is set.
    ///
    /// # Errors
    /// When only some are set: a typing error must not turn TLS off.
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

    /// Puts `id` in the place of every `{id}` in the paths, so that one command line serves several replicas that have a
    /// certificate each.
    #[must_use]
    pub fn of_id(self, id: &str) -> Self {
        let named = |path: PathBuf| match path.to_str() {
            Some(text) if text.contains("{id}") => text.replace("{id}", id).into(),
            _ => path,
        };
        Self { cert: named(self.cert), key: named(self.key), ca: named(self.ca) }
    }
}

/// Certificate, key and authorities in force. Clones share them.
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
    /// A replacement of the certificate must have one of these, unless there are none.
    identities: Vec<Identity>,
}

/// Two are the same when they share what is in force.
impl PartialEq for Tls {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.state, &other.state)
    }
}

impl Tls {
    /// Reads and checks the files.
    ///
    /// # Errors
    /// When one cannot be read, holds nothing of its kind, or the key is another certificate's.
    pub fn load(files: Files) -> Result<Self, Error> {
        Self::guarded(files, Guards::default())
    }

    /// What all flags about TLS say together: `None` for plaintext.
    ///
    /// # Errors
    /// As [`Tls::load`]; and when plaintext is not allowed (`require`), or a file is given that would guard nothing.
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

    /// As [`Tls::load`], with files that take rights away.
    ///
    /// # Errors
    /// As [`Tls::load`].
    pub fn guarded(files: Files, guards: Guards) -> Result<Self, Error> {
        let stamp = Stamp::of(&files, &guards);
        let material = Material::read(&files, &guards)?;
        let state =
            State { material, stamp, last_checked: Instant::now(), warned: None, identities: Vec::new() };
        let state = Arc::new(Mutex::new(state));
        let (not_after, reloads, rejections, expect) = Default::default();
        let tls = Self { files, guards, state, not_after, reloads, rejections, expect };
        tls.report_expiry(&mut tls.lock());
        Ok(tls)
    }

    /// Registers `bigfleet_tls_cert_not_after_seconds` and `bigfleet_tls_reload`.
    pub fn register(&self, registry: &mut Registry) {
        let help = "Expiry time of the certificate in use, in Unix seconds";
        register(registry, "bigfleet_tls_cert_not_after_seconds", help, self.not_after.clone());
        for result in ["ok", "failed"] {
            drop(self.reloads.get_or_create(&[("result", result)]));
        }
        let help = "Reloads of changed TLS files, by result (ok or failed); after a failure the previous files \
             stay in use";
        register(registry, "bigfleet_tls_reload", help, self.reloads.clone());
    }

    /// Looks whether the files changed, and warns of the end of the certificate. Whoever serves calls it now and then;
    /// each handshake does so by itself.
    pub fn look(&self) {
        drop(self.current());
    }

    pub(crate) fn server(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.current().material.server)
    }

    pub(crate) fn files(&self) -> &Files {
        &self.files
    }

    /// Who the other end of a new connection counts as.
    pub(crate) fn judge(&self, leaf: &Leaf) -> Peer {
        self.current().material.guarded.judge(leaf.peer.clone())
    }

    /// Why an open connection must end now; `None` as long as it may go on.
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
                // Also after a failure: the same files are not read in vain a second time.
                state.stamp = stamp;
                let read = Material::read(&self.files, &self.guards).and_then(|material| {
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

    /// Shows when our certificate ends, and warns in the last part of its life.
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
