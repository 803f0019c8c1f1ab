//! Certificate revocation lists and the identity deny list.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use bigfleet_input::{Limits, read_bytes, read_text};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, CertificateRevocationListDer};
use webpki::{CertRevocationList, EndEntityCert, OwnedCertRevocationList};
use x509_parser::prelude::{FromDer as _, X509Certificate};

use super::identity::{Identity, Peer, Unknown};
use super::{Error, explain};

/// How long a connection may stay open after its certificate has expired.
const AFTER_END: Duration = Duration::from_secs(5 * 60);

/// The paths of the optional revocation lists and deny list. Both files are reloaded when they change.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Guards {
    /// Revocation lists in PEM form (`--tls-crl`).
    pub crl: Option<PathBuf>,
    /// Denied identities as `bigfleet://...` URIs, one per line (`--identity-denylist`).
    pub denylist: Option<PathBuf>,
}

/// The parsed revocation lists and deny list.
#[derive(Debug, Default)]
pub(super) struct Guarded {
    /// The revocation lists in the form that rustls needs for handshakes.
    pub(super) lists: Vec<CertificateRevocationListDer<'static>>,
    revoked: Vec<CertRevocationList<'static>>,
    denied: BTreeSet<Identity>,
}

impl Guarded {
    pub(super) fn read(guards: &Guards) -> Result<Self, Error> {
        let mut guarded = Self::default();
        if let Some(path) = &guards.crl {
            let wrong = |error: &dyn std::fmt::Display| Error::file("tls-crl", path, error);
            let pem = read_bytes(path, Limits::SETTINGS).map_err(|error| wrong(&error))?;
            let lists: Result<_, _> = CertificateRevocationListDer::pem_slice_iter(&pem).collect();
            guarded.lists = lists.map_err(|error| wrong(&explain::pem(&error, "revocation list")))?;
            if guarded.lists.is_empty() {
                return Err(wrong(&"contains no revocation list in PEM format"));
            }
            for list in &guarded.lists {
                let parsed = OwnedCertRevocationList::from_der(list).map_err(|error| {
                    wrong(&format!("contains a revocation list that is invalid or not supported ({error})"))
                })?;
                guarded.revoked.push(parsed.into());
            }
        }
        if let Some(path) = &guards.denylist {
            let wrong = |error: &dyn std::fmt::Display| Error::file("identity-denylist", path, error);
            let text = read_text(path, Limits::SETTINGS).map_err(|error| wrong(&error))?;
            for (number, line) in (1..).zip(text.lines()) {
                let line = line.trim();
                if line.is_empty() || line.starts_with('#') {
                    continue;
                }
                let identity = Identity::of_uri(line).ok_or_else(|| {
                    wrong(&format!("line {number}: {line:?} is not an identity; write bigfleet://ROLE/ID"))
                })?;
                guarded.denied.insert(identity);
            }
        }
        Ok(guarded)
    }

    /// Replaces the peer's identity with `Unknown::Denied` if it is on the deny list.
    pub(super) fn judge(&self, peer: Peer) -> Peer {
        match peer.0 {
            Ok(identity) if self.denied.contains(&identity) => Peer(Err(Unknown::Denied(identity.uri()))),
            other => Peer(other),
        }
    }

    /// Returns the reason to close an open connection now, if there is one.
    pub(super) fn ends(&self, leaf: &Leaf, now: SystemTime) -> Option<&'static str> {
        if leaf.peer.0.as_ref().is_ok_and(|identity| self.denied.contains(identity)) {
            return Some("its identity was added to the deny list");
        }
        if leaf.not_after.is_some_and(|end| now > end + AFTER_END) {
            return Some("its certificate has expired");
        }
        let chain = leaf.certificate.as_ref().filter(|_| !self.revoked.is_empty())?;
        let leaf = EndEntityCert::try_from(chain).ok()?;
        let revoked = |list: &CertRevocationList<'_>| {
            list.issuer() == leaf.issuer()
                && list.find_serial(leaf.serial()).is_ok_and(|found| found.is_some())
        };
        self.revoked.iter().any(revoked).then_some("its certificate was revoked")
    }
}

/// The peer's certificate, kept for later checks while its connection is open.
#[derive(Debug)]
pub(crate) struct Leaf {
    /// The identity in the certificate, before the deny list is applied.
    pub(crate) peer: Peer,
    certificate: Option<CertificateDer<'static>>,
    not_after: Option<SystemTime>,
}

impl Leaf {
    /// Takes the leaf certificate of an already verified chain.
    pub(crate) fn of(chain: Option<&[CertificateDer<'_>]>) -> Self {
        let leaf = chain.and_then(<[_]>::first);
        Self {
            peer: Peer::of(chain),
            certificate: leaf.map(|leaf| leaf.clone().into_owned()),
            not_after: leaf.and_then(validity).map(|(_, end)| end),
        }
    }
}

/// Returns the start and end of a certificate's validity, or `None` if it cannot be parsed.
pub(super) fn validity(certificate: &CertificateDer<'_>) -> Option<(SystemTime, SystemTime)> {
    let (_, parsed) = X509Certificate::from_der(certificate).ok()?;
    let at = |seconds: i64| {
        let since = Duration::from_secs(u64::try_from(seconds).ok()?);
        SystemTime::UNIX_EPOCH.checked_add(since)
    };
    let validity = parsed.validity();
    Some((at(validity.not_before.timestamp())?, at(validity.not_after.timestamp())?))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use rcgen::{CertificateParams, KeyPair, SanType, date_time_ymd};

    use super::*;

    #[test]
    fn a_connection_ends_five_minutes_after_its_certificate() {
        let mut params = CertificateParams::default();
        params.not_after = date_time_ymd(2030, 1, 1);
        params.subject_alt_names = vec![SanType::URI("bigfleet://shard/s".try_into().unwrap())];
        let certificate = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
        let leaf = Leaf::of(Some(std::slice::from_ref(certificate.der())));
        let end = SystemTime::UNIX_EPOCH + Duration::from_secs(1_893_456_000);
        assert_eq!(leaf.not_after, Some(end));
        let guarded = Guarded::default();
        assert_eq!(guarded.ends(&leaf, end + AFTER_END), None);
        let late = end + AFTER_END + Duration::from_secs(1);
        assert_eq!(guarded.ends(&leaf, late), Some("its certificate has expired"));
        // Without a certificate, nothing can expire.
        assert_eq!(guarded.ends(&Leaf::of(None), late), None);
    }

    #[test]
    fn a_deny_list_saved_on_windows_denies_its_first_identity() {
        let (file, uri) = (tempfile::NamedTempFile::new().unwrap(), "bigfleet://cluster/east");
        std::fs::write(&file, format!("\u{feff}{uri}\r\n")).unwrap();
        let guarded = Guarded::read(&Guards { crl: None, denylist: Some(file.path().into()) }).unwrap();
        let judged = guarded.judge(Peer(Ok(Identity::of_uri(uri).unwrap())));
        assert_matches!(judged.0, Err(Unknown::Denied(denied)) if denied == uri);
    }
}
