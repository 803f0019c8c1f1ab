//! The API server's address and CA bundle, for bootstrap templates.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bigfleet_operator::template::bootstrap::Statics;
use kube::Config;
use sha2::{Digest as _, Sha256};

/// The length of a PEM line, in characters.
const LINE: usize = 64;

/// Derives bootstrap template values from the client's configuration.
///
/// `endpoint` overrides the API server address if machines need a different one. Tokens are added at each
/// rendering.
#[must_use]
pub fn statics(config: &Config, endpoint: Option<&str>) -> Statics {
    let ours = || config.cluster_url.to_string().trim_end_matches('/').to_owned();
    let ca_bundle = ca_bundle(config);
    Statics {
        api_server_endpoint: Some(endpoint.map_or_else(ours, str::to_owned)),
        ca_hash: ca_bundle.as_deref().and_then(ca_hash),
        ca_bundle,
        ..Statics::default()
    }
}

/// The pin of the first certificate's public key, as kubeadm's `--discovery-token-ca-cert-hash` takes it.
fn ca_hash(bundle: &str) -> Option<String> {
    let (_, first) = x509_parser::pem::parse_x509_pem(bundle.as_bytes()).ok()?;
    let digest = Sha256::digest(first.parse_x509().ok()?.public_key().raw);
    Some(format!("sha256:{}", hex::encode(digest)))
}

fn ca_bundle(config: &Config) -> Option<String> {
    if let Some(certificates) = &config.root_cert {
        return Some(certificates.iter().map(|der| pem(der)).collect());
    }
    let path = config.root_cert_file.as_ref()?;
    match std::fs::read_to_string(path) {
        Ok(text) => Some(text),
        Err(error) => {
            tracing::warn!(path = %path.display(), %error, "cannot read the CA bundle; bootstrap templates are rendered without it");
            None
        }
    }
}

fn pem(der: &[u8]) -> String {
    let text = STANDARD.encode(der);
    let mut out = String::from("-----BEGIN CERTIFICATE-----\n");
    let mut rest = text.as_str();
    while !rest.is_empty() {
        let (line, more) = rest.split_at(rest.len().min(LINE));
        out.push_str(line);
        out.push('\n');
        rest = more;
    }
    out.push_str("-----END CERTIFICATE-----\n");
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificates_print_as_pem() {
        let text = pem(&[7; 60]);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!((lines.len(), lines[1].len(), lines[2].len()), (4, 64, 16), "{text}");
    }
}
