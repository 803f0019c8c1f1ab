//! The TLS flags that all servers share.

use bigfleet_net::listen;
use bigfleet_net::tls::{Files, Guards, Identity, Role, Tls};

use crate::config::kind::{FilePath, Optional, Switch};
use crate::config::settings;
use crate::outcome::Failure;

settings! {
    pub(crate) struct TlsFlags {
        /// Certificate chain (PEM) for mutual TLS. Set it with --tls-key and --tls-ca, or omit all three for plaintext.
        /// {id} in these paths is replaced by the process's ID
        "tls-cert" => cert: Optional<FilePath> = "",
        /// Private key (PEM) of --tls-cert
        "tls-key" => key: Optional<FilePath> = "",
        /// CA certificates (PEM) that peers' certificates are verified against
        "tls-ca" => ca: Optional<FilePath> = "",
        /// Certificate revocation list (PEM). It is reloaded when it changes, and revoked peers are disconnected
        "tls-crl" => crl: Optional<FilePath> = "",
        /// File of identities to reject, one bigfleet://ROLE/ID on each line. It is reloaded when it changes
        "identity-denylist" => denylist: Optional<FilePath> = "",
        /// Refuse to start without TLS
        "require-tls" => required: Switch = "false",
    }
}

fn usage(error: bigfleet_net::tls::Error) -> Failure {
    Failure::Usage(error.to_string())
}

impl TlsFlags {
    pub(crate) fn guards(&self) -> Guards {
        Guards { crl: self.crl.clone(), denylist: self.denylist.clone() }
    }

    /// Loads a certificate whatever its identity and expiry; `None` for plaintext. `id` replaces `{id}` in the paths.
    pub(crate) fn load_unchecked(&self, id: &str) -> Result<Option<Tls>, Failure> {
        let files = Files::from_flags(self.cert.clone(), self.key.clone(), self.ca.clone());
        let files = files.map_err(usage)?.map(|files| files.of_id(id));
        Tls::from_flags(files, self.guards(), self.required).map_err(usage)
    }

    /// As [`Self::load_unchecked`], but the certificate must not have expired.
    pub(crate) fn load(&self, id: &str) -> Result<Option<Tls>, Failure> {
        let tls = self.load_unchecked(id)?;
        tls.iter().try_for_each(|tls| tls.require_identity(Vec::new())).map_err(usage)?;
        Ok(tls)
    }

    /// As [`Self::load`], with the check of [`require_identity`].
    pub(crate) fn load_as(&self, role: Role, id: &str) -> Result<Option<Tls>, Failure> {
        let tls = self.load(id)?;
        tls.iter().try_for_each(|tls| require_identity(tls, role, id))?;
        Ok(tls)
    }

    /// The identity that a server must prove, given the value `id` of `--provider-id` or `--shard-id`.
    pub(crate) fn server_identity(&self, role: Role, id: Option<&str>) -> Result<Option<Identity>, Failure> {
        let Some(id) = id else { return Ok(None) };
        let identity = match self.cert {
            Some(_) => identity(role, id),
            None => {
                Err("only a certificate can prove an id; give --tls-cert, --tls-key and --tls-ca too"
                    .to_owned())
            }
        };
        identity.map(Some).map_err(|problem| Failure::Usage(format!("--{}-id: {problem}", role.name())))
    }
}

/// Requires an unexpired certificate of `role/id`, now and at each reload. A coordinator may use `admin` instead.
pub(crate) fn require_identity(tls: &Tls, role: Role, id: &str) -> Result<(), Failure> {
    let mut identities = vec![identity(role, id).map_err(Failure::Usage)?];
    identities.extend((role == Role::Coordinator).then(|| Identity { role: Role::Admin, id: String::new() }));
    tls.require_identity(identities).map_err(usage)
}

/// The identity `role/id`, if `id` is valid in a certificate.
pub(crate) fn identity(role: Role, id: &str) -> Result<Identity, String> {
    Identity::of_uri(&format!("bigfleet://{}/{id}", role.name())).ok_or_else(|| {
        format!(
            "the {} id {id:?} cannot be used with TLS; use lower-case letters and digits, with `.` and `-` between them",
            role.name()
        )
    })
}

/// `listeners` are the control ports, each with its flag. Call this after all settings are validated, so that an invalid
/// setting produces only its error.
pub(crate) fn warn_of_plaintext(tls: Option<&Tls>, listeners: &[(&str, &listen::Addr)]) {
    if tls.is_none() {
        listeners.iter().for_each(|(flag, addr)| addr.explain_loopback(flag));
        tracing::warn!(
            "no TLS: peers are not authenticated and traffic is not encrypted; run on a trusted network, or give \
             --tls-cert, --tls-key and --tls-ca (see `bigfleet certs --help`)"
        );
    }
}
