//! Loads the TLS files into rustls server and client configurations, and detects changes to them.

use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use bigfleet_input::{Limits, read_bytes};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::client::{Resumption, WebPkiServerVerifier};
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use tokio_rustls::rustls::version::TLS13;
use tokio_rustls::rustls::{ClientConfig, RootCertStore, ServerConfig};

use super::any_host::AnyHost;
use super::guard::{Guarded, Guards};
use super::{Error, Files, Summary, explain, renewal};

#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but deny.toml excludes the alternative, aws-lc"
)]
pub(super) fn crypto() -> Arc<CryptoProvider> {
    ring::default_provider().into()
}

/// The ALPN protocol of gRPC. Peers of the Go implementation refuse a connection without it.
const ALPN: &[u8] = b"h2";

#[derive(Debug)]
pub(super) struct Material {
    pub(super) server: Arc<ServerConfig>,
    pub(super) client: Arc<ClientConfig>,
    pub(super) client_of_any_host: Arc<ClientConfig>,
    pub(super) guarded: Guarded,
    pub(super) own: Summary,
    /// The certificate that `own` summarizes.
    pub(super) leaf: CertificateDer<'static>,
    pub(super) clients: Arc<dyn ClientCertVerifier>,
}

impl Material {
    /// `renewed` takes the place of the certificate in the files, unless that has another key or lasts longer.
    pub(super) fn read(
        files: &Files,
        guards: &Guards,
        renewed: Option<&CertificateDer<'static>>,
    ) -> Result<Self, Error> {
        let guarded = Guarded::read(guards)?;
        let mut chain = certificates("tls-cert", &files.cert)?;
        let key = private_key(&files.key)?;
        let mut roots = RootCertStore::empty();
        for authority in certificates("tls-ca", &files.ca)? {
            roots
                .add(authority)
                .map_err(|_| Error::file("tls-ca", &files.ca, &"contains an invalid X.509 certificate"))?;
        }
        let roots = Arc::new(roots);
        let crypto = crypto();
        let pair = |error: &rustls::Error| Error::Pair {
            cert: files.cert.clone(),
            key: files.key.clone(),
            problem: explain::pair(error),
        };
        // A CA without a revocation list counts as having revoked nothing, because lists arrive one at a time
        // during a CA rotation.
        let clients = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&crypto))
            .with_crls(guarded.lists.iter().cloned())
            .only_check_end_entity_revocation()
            .allow_unknown_revocation_status()
            .build()
            .map_err(|error| Error::file("tls-ca", &files.ca, &error))?;
        if let Some(renewed) = renewed.filter(|it| renewal::check(it, &chain[0], &*clients).is_ok()) {
            chain[0] = renewed.clone();
        }
        let mut server = ServerConfig::builder_with_provider(Arc::clone(&crypto))
            .with_protocol_versions(&[&TLS13])
            .map_err(|error| pair(&error))?
            .with_client_cert_verifier(Arc::clone(&clients))
            .with_single_cert(chain.clone(), key.clone_key())
            .map_err(|error| pair(&error))?;
        // Disable session resumption, which would skip certificate verification.
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;
        server.alpn_protocols = vec![ALPN.to_vec()];
        let servers = WebPkiServerVerifier::builder_with_provider(roots, Arc::clone(&crypto))
            .with_crls(guarded.lists.iter().cloned())
            .only_check_end_entity_revocation()
            .allow_unknown_revocation_status()
            .build()
            .map_err(|error| Error::file("tls-ca", &files.ca, &error))?;
        let (own, leaf) = (Summary::of(&chain), chain[0].clone());
        let mut client = ClientConfig::builder_with_provider(crypto)
            .with_protocol_versions(&[&TLS13])
            .map_err(|error| pair(&error))?
            .with_webpki_verifier(Arc::clone(&servers))
            .with_client_auth_cert(chain, key)
            .map_err(|error| pair(&error))?;
        client.resumption = Resumption::disabled();
        client.alpn_protocols = vec![ALPN.to_vec()];
        let mut any_host = client.clone();
        any_host.dangerous().set_certificate_verifier(Arc::new(AnyHost(servers)));
        let [client, client_of_any_host] = [client, any_host].map(Arc::new);
        Ok(Self { server: Arc::new(server), client, client_of_any_host, guarded, own, leaf, clients })
    }
}

fn read(flag: &'static str, path: &Path) -> Result<Vec<u8>, Error> {
    read_bytes(path, Limits::SETTINGS).map_err(|error| Error::file(flag, path, &error))
}

fn certificates(flag: &'static str, path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&read(flag, path)?).collect();
    let all = all.map_err(|error| Error::file(flag, path, &explain::pem(&error, "certificate")))?;
    if all.is_empty() {
        return Err(Error::file(flag, path, &"contains no certificate in PEM format"));
    }
    Ok(all)
}

fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, Error> {
    let key = PrivateKeyDer::from_pem_slice(&read("tls-key", path)?)
        .map_err(|error| Error::file("tls-key", path, &explain::pem(&error, "private key")))?;
    if std::fs::metadata(path).is_ok_and(|meta| meta.permissions().mode() & 0o007 != 0) {
        // Group access is allowed: in a pod, a Secret belongs to root and is read through the group.
        tracing::warn!(path = %path.display(), "the private key is accessible to other users; run chmod 600 on it");
    }
    Ok(key)
}

/// The modification time, size and inode of each file, to detect changes. A missing file has `None`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Stamp([Option<(SystemTime, u64, u64)>; 5]);

impl Stamp {
    pub(super) fn of(files: &Files, guards: &Guards) -> Self {
        let files = [
            Some(&files.cert),
            Some(&files.key),
            Some(&files.ca),
            guards.crl.as_ref(),
            guards.denylist.as_ref(),
        ];
        Self(files.map(|path| {
            let meta = std::fs::metadata(path?).ok()?;
            Some((meta.modified().ok()?, meta.len(), meta.ino()))
        }))
    }
}
