//! A test certificate authority. It issues a server certificate for the provider under test, and a client certificate
//! for each shard id that the suite uses.

use std::fmt;
use std::fs::{OpenOptions, Permissions};
use std::io::Write as _;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use bigfleet_net::tls::{self, Files, Tls};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, Issuer, KeyPair, SanType};

/// Why a certificate could not be issued.
#[derive(Debug, thiserror::Error)]
pub enum AuthorityError {
    /// A file cannot be read or written.
    #[error("cannot read or write the TLS file {}: {source}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: std::io::Error,
    },
    /// The CA certificate or key is invalid, or signing failed.
    #[error("cannot issue test certificates: {0}; the CA certificate and its PKCS #8 key must be PEM files")]
    Certificate(#[from] rcgen::Error),
    /// The generated TLS files could not be loaded.
    #[error(transparent)]
    Tls(#[from] tls::Error),
}

/// A certificate authority that the provider under test trusts. For tests only: it leaves private keys on disk.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    certificate: String,
    folder: PathBuf,
    issued: AtomicU64,
}

impl fmt::Debug for Authority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authority").field("folder", &self.folder).finish_non_exhaustive()
    }
}

fn io(path: &Path) -> impl FnOnce(std::io::Error) -> AuthorityError {
    let path = path.to_owned();
    move |source| AuthorityError::Io { path, source }
}

impl Authority {
    /// Generates a new authority. Leaf certificates are written to `folder`, which is created if needed.
    ///
    /// # Errors
    /// The key or certificate could not be generated.
    pub fn generate(folder: &Path) -> Result<Self, AuthorityError> {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let own = CertifiedIssuer::self_signed(params, KeyPair::generate()?)?;
        let key = own.key().serialize_pem();
        Self::from_pem(own.pem(), &key, folder)
    }

    /// Loads an authority from two PEM files. Leaf certificates are written to `folder`, which is created if
    /// needed.
    ///
    /// # Errors
    /// The files cannot be read, or are not a certificate and a key.
    pub fn load(certificate: &Path, key: &Path, folder: &Path) -> Result<Self, AuthorityError> {
        let read =
            |path: &Path| bigfleet_input::read_text(path, bigfleet_input::Limits::SETTINGS).map_err(io(path));
        Self::from_pem(read(certificate)?, &read(key)?, folder)
    }

    fn from_pem(certificate: String, key: &str, folder: &Path) -> Result<Self, AuthorityError> {
        let issuer = Issuer::from_ca_cert_pem(&certificate, KeyPair::from_pem(key)?)?;
        Ok(Self { issuer, certificate, folder: folder.to_owned(), issued: AtomicU64::new(0) })
    }

    /// Issues the TLS files for a server on 127.0.0.1.
    ///
    /// # Errors
    /// The certificate could not be issued or written.
    pub fn server(&self) -> Result<Files, AuthorityError> {
        self.issue("bigfleet://provider/conformance")
    }

    /// Issues a certificate for shard `id` and returns its TLS configuration.
    pub(crate) fn shard(&self, id: &str) -> Result<Tls, AuthorityError> {
        Ok(Tls::load(self.issue(&format!("bigfleet://shard/{id}"))?)?)
    }

    fn issue(&self, uri: &str) -> Result<Files, AuthorityError> {
        let mut params = CertificateParams::new(["127.0.0.1".to_owned(), "localhost".to_owned()])?;
        params.subject_alt_names.push(SanType::URI(uri.try_into()?));
        let key = KeyPair::generate()?;
        let leaf = params.signed_by(&key, &self.issuer)?;
        let n = self.issued.fetch_add(1, Ordering::Relaxed);
        let dir = self.folder.join(format!("leaf-{n}"));
        std::fs::create_dir_all(&dir).map_err(io(&dir))?;
        let write = |name: &str, text: &str| {
            let path = dir.join(name);
            write_private(&path, text).map_err(io(&path))?;
            Ok::<_, AuthorityError>(path)
        };
        Ok(Files {
            cert: write("tls.crt", &leaf.pem())?,
            key: write("tls.key", &key.serialize_pem())?,
            ca: write("ca.crt", &self.certificate)?,
        })
    }
}

/// Writes a file that only its owner can read, because even test keys are secrets.
fn write_private(path: &Path, text: &str) -> std::io::Result<()> {
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    // An earlier run may have left the file with other permissions.
    file.set_permissions(Permissions::from_mode(0o600))?;
    file.write_all(text.as_bytes())
}
