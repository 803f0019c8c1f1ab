//! A small certificate authority, for a first installation and for tests.

mod provider_bundle;

use std::io::Write as _;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use bigfleet_input::{Limits, read_bytes, read_text};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PublicKeyData as _, SanType, SerialNumber, SubjectPublicKeyInfo,
};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject as _;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use x509_parser::prelude::{FromDer as _, X509Certificate};

use super::guard::validity;
use super::material::crypto;
use super::renewal::{self, Refusal};
use super::{Files, Identity, Peer, Role, keys};

const AUTHORITY_LIFETIME: Duration = Duration::from_secs(10 * 365 * 86_400);
/// Certificates are backdated by this much, for machines whose clocks are behind.
const BACKDATE: Duration = Duration::from_secs(300);

/// A file cannot be read, written or used.
#[derive(Debug, thiserror::Error)]
#[error("{}: {problem}", path.display())]
pub struct Error {
    path: PathBuf,
    problem: String,
}

fn at<E: ToString>(path: &Path) -> impl Fn(E) -> Error {
    move |problem| Error { path: path.to_owned(), problem: problem.to_string() }
}

/// A certificate authority, stored as `ca.crt` and `ca.key` in a directory.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    /// All of `ca.crt`. The first certificate signs; others are trusted too, while an authority is being replaced.
    bundle: String,
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Authority").finish_non_exhaustive()
    }
}

impl Authority {
    /// Loads the authority in `dir`, or creates one that lasts ten years when neither file exists.
    ///
    /// # Errors
    /// Only one of the files exists, or they cannot be read, written or used.
    pub fn open(dir: &Path) -> Result<Self, Error> {
        let (cert_file, key_file) = (dir.join("ca.crt"), dir.join("ca.key"));
        if !cert_file.exists() && !key_file.exists() {
            let mut params = parameters("BigFleet CA", SystemTime::now() + AUTHORITY_LIFETIME);
            params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
            params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
            let key = KeyPair::generate().map_err(at(&key_file))?;
            let certificate = params.self_signed(&key).map_err(at(&cert_file))?;
            write_private(&key_file, &key.serialize_pem())?;
            write_private(&cert_file, &certificate.pem())?;
        }
        let read = |path: &Path| {
            let remedy =
                "an authority needs both ca.crt and ca.key; restore the file, or choose another directory";
            read_text(path, Limits::SETTINGS).map_err(|error| at(path)(format!("{error}; {remedy}")))
        };
        let bundle = read(&cert_file)?;
        let key = KeyPair::from_pem(&read(&key_file)?)
            .map_err(|_| at(&key_file)("contains no PKCS #8 key in PEM format"))?;
        let first = CertificateDer::from_pem_slice(bundle.as_bytes());
        let first = first.map_err(|_| at(&cert_file)("contains no certificate in PEM format"))?;
        let (_, parsed) = X509Certificate::from_der(&first).map_err(at(&cert_file))?;
        if parsed.public_key().subject_public_key.data != key.der_bytes() {
            return Err(at(&key_file)("is not the key of the first certificate in ca.crt"));
        }
        let issuer = Issuer::from_ca_cert_der(&first, key).map_err(at(&cert_file))?;
        Ok(Self { issuer, bundle })
    }

    /// Writes `tls.crt`, `tls.key` and `ca.crt` into `dir`, replacing an earlier certificate of the same identity.
    /// `hosts` are DNS names or IP addresses. Clusters and readers get a certificate that no server can use. A provider
    /// gets a `ca.crt` that limits its clients to shards, because not every provider checks their identity.
    ///
    /// # Errors
    /// A host is invalid, `dir` holds another identity's certificate, or a file cannot be written.
    pub fn issue(
        &self,
        dir: &Path,
        identity: &Identity,
        hosts: &[String],
        until: SystemTime,
    ) -> Result<Files, Error> {
        let files = Files { cert: dir.join("tls.crt"), key: dir.join("tls.key"), ca: dir.join("ca.crt") };
        if let Ok(pem) = read_bytes(&files.cert, Limits::SETTINGS)
            && let Ok(earlier) = CertificateDer::from_pem_slice(&pem)
            && let Peer(Ok(other)) = Peer::of(Some(&[earlier]))
            && other != *identity
        {
            return Err(at(&files.cert)(format!(
                "is the certificate of {other}, not {identity}; choose another id"
            )));
        }
        let mut params = leaf_parameters(identity, hosts, until).map_err(at(dir))?;
        let key = KeyPair::generate().map_err(at(&files.key))?;
        params.serial_number = Some(keys::serial_number(key.der_bytes(), SystemTime::now()).into());
        let certificate = params.signed_by(&key, &self.issuer).map_err(at(&files.cert))?;
        let bundle = match identity.role {
            Role::Provider => provider_bundle::of(&self.bundle, self.issuer.key()).map_err(at(&files.ca))?,
            _ => self.bundle.clone(),
        };
        write_private(&files.ca, &bundle)?;
        write_private(&files.key, &key.serialize_pem())?;
        write_private(&files.cert, &certificate.pem())?;
        Ok(files)
    }

    /// Whether a `ca.crt` has a certificate with this authority's key, as all do that [`Self::issue`] writes.
    #[must_use]
    pub fn is_in(&self, bundle: &str) -> bool {
        CertificateDer::pem_slice_iter(bundle.as_bytes()).flatten().any(|certificate| {
            renewal::parse(&certificate)
                .is_ok_and(|it| it.public_key().subject_public_key.data == self.issuer.key().der_bytes())
        })
    }

    /// Renews a cluster's certificate, given in DER. The result has the same key and lifetime, and begins now. It also
    /// has the same serial number, so that revoking one of them revokes all.
    ///
    /// # Errors
    /// The certificate is not that of `cluster/CLUSTER`, has expired, or is from another authority.
    pub fn renew(&self, cluster: &str, certificate: &[u8]) -> Result<Vec<u8>, Refusal> {
        let certificate = CertificateDer::from(certificate);
        let (old, identity) =
            (renewal::parse(&certificate)?, Identity { role: Role::Cluster, id: cluster.to_owned() });
        self.verify(&certificate, &identity)?;
        let lifetime = validity(&certificate).and_then(|(begin, end)| end.duration_since(begin).ok());
        let until = SystemTime::now() + lifetime.unwrap_or_default().saturating_sub(BACKDATE);
        let sign = || {
            let mut params = leaf_parameters(&identity, &[], until)?;
            params.serial_number = Some(SerialNumber::from_slice(old.raw_serial()));
            params.signed_by(&SubjectPublicKeyInfo::from_der(old.public_key().raw)?, &self.issuer)
        };
        sign().map(|renewed| renewed.der().to_vec()).map_err(|error| failed(&error))
    }

    /// The first certificate of a cluster, in DER, for the holder of its join token. `token` is the token's certificate, and
    /// `public_key` a SubjectPublicKeyInfo, both in DER.
    ///
    /// # Errors
    /// The token is not that of `cluster`, has expired or is from another authority, or the key is invalid.
    pub fn join(
        &self,
        cluster: &str,
        token: &[u8],
        public_key: &[u8],
        until: SystemTime,
    ) -> Result<Vec<u8>, Refusal> {
        self.verify(&token.into(), &Identity { role: Role::Join, id: cluster.to_owned() })?;
        let key = SubjectPublicKeyInfo::from_der(public_key)
            .map_err(|error| Refusal(format!("the public key is invalid ({error})")))?;
        let identity = Identity { role: Role::Cluster, id: cluster.to_owned() };
        let mut params = leaf_parameters(&identity, &[], until).map_err(|error| failed(&error))?;
        params.serial_number = Some(keys::serial_number(key.der_bytes(), SystemTime::now()).into());
        params
            .signed_by(&key, &self.issuer)
            .map(|signed| signed.der().to_vec())
            .map_err(|error| failed(&error))
    }

    /// Checks that a certificate is from this authority, is valid now, and has an identity.
    fn verify(&self, certificate: &CertificateDer<'_>, identity: &Identity) -> Result<(), Refusal> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(CertificateDer::pem_slice_iter(self.bundle.as_bytes()).flatten());
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), crypto());
        renewal::verify(certificate, &*verifier.build().map_err(|error| failed(&error))?)?;
        let peer = Peer::of(Some(std::slice::from_ref(certificate)));
        if peer.0.as_ref() != Ok(identity) {
            return Err(Refusal(format!("it is not the certificate of that cluster, but shows: {peer}")));
        }
        Ok(())
    }
}

fn failed(error: &dyn std::fmt::Display) -> Refusal {
    Refusal(format!("the CA cannot be used: {error}"))
}

/// A new private key in PEM.
///
/// # Errors
/// The operating system provides no random numbers.
pub fn new_key() -> Result<String, rcgen::Error> {
    KeyPair::generate().map(|key| key.serialize_pem())
}

/// The SubjectPublicKeyInfo of a private key in PEM, in DER.
///
/// # Errors
/// The key is invalid.
pub fn public_key(key: &str) -> Result<Vec<u8>, rcgen::Error> {
    KeyPair::from_pem(key).map(|key| key.subject_public_key_info())
}

fn leaf_parameters(
    identity: &Identity,
    hosts: &[String],
    until: SystemTime,
) -> Result<CertificateParams, rcgen::Error> {
    let mut params = parameters(identity.role.name(), until);
    params.is_ca = IsCa::ExplicitNoCa;
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    if !matches!(identity.role, Role::Cluster | Role::Readonly | Role::Join) {
        params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        params.subject_alt_names = CertificateParams::new(hosts)?.subject_alt_names;
    }
    params.subject_alt_names.push(SanType::URI(identity.uri().try_into()?));
    Ok(params)
}

fn parameters(common_name: &str, until: SystemTime) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.not_before = (until.min(SystemTime::now()) - BACKDATE).into();
    params.not_after = until.into();
    params
}

/// Replaces a file atomically with one that only its owner can read. Creates missing directories likewise.
///
/// # Errors
/// The file cannot be written.
pub fn write_private(path: &Path, text: &str) -> Result<(), Error> {
    let dir = path.parent().unwrap_or(Path::new("."));
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(at(dir))?;
    let mut file = tempfile::NamedTempFile::new_in(dir).map_err(at(dir))?;
    file.write_all(text.as_bytes()).and_then(|()| file.as_file().sync_all()).map_err(at(path))?;
    file.persist(path).map(drop).map_err(at(path))
}
