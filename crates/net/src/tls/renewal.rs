//! The rules for a renewed certificate, which has the key and the identity of the one that it replaces.

use rustls_pki_types::{CertificateDer, UnixTime};
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use x509_parser::prelude::{FromDer as _, X509Certificate};

use super::identity::Peer;

/// Why a certificate is not renewed, or why a renewed one is not used.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Refusal(pub(super) String);

pub(super) fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, Refusal> {
    let parsed = X509Certificate::from_der(certificate).map(|(_, parsed)| parsed);
    parsed.map_err(|_| Refusal("it is not an X.509 certificate in DER".to_owned()))
}

/// Checks that a server with this verifier would accept the certificate now.
pub(super) fn verify(certificate: &CertificateDer<'_>, by: &dyn ClientCertVerifier) -> Result<(), Refusal> {
    let verified = by.verify_client_cert(certificate, &[], UnixTime::now());
    verified.map(drop).map_err(|error| Refusal(format!("it has expired or is from another CA ({error})")))
}

/// Checks that `renewed` can take the place of `current`.
pub(super) fn check(
    renewed: &CertificateDer<'_>,
    current: &CertificateDer<'_>,
    verifier: &dyn ClientCertVerifier,
) -> Result<(), Refusal> {
    let (new, old) = (parse(renewed)?, parse(current)?);
    let peer = |certificate| Peer::of(Some(std::slice::from_ref(certificate)));
    let problem = if new.public_key() != old.public_key() {
        "it is for another key"
    } else if peer(renewed) != peer(current) {
        "it has another identity"
    } else if new.validity().not_after < old.validity().not_after {
        "it expires before the certificate in use"
    } else {
        return verify(renewed, verifier);
    };
    Err(Refusal(problem.to_owned()))
}
