//! The keys and certificates of one control plane. All keys are ECDSA P-256.

use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use anyhow::{Context, Result};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, ExtendedKeyUsagePurpose,
    IsCa, KeyPair, KeyUsagePurpose, PublicKeyData as _,
};

/// The user as which the API server calls kubelets.
pub(super) const KUBELET_CLIENT: &str = "kube-apiserver-kubelet-client";
/// The names under which the API server is reached.
const SERVER_NAMES: [&str; 5] =
    ["10.0.0.1", "localhost", "kubernetes", "kubernetes.default", "kubernetes.default.svc"];

/// Writes `ca`, `server`, `front-proxy` and `kubelet-client` (`.key` and `.crt`), and the service-account key pair
/// `sa.key` and `sa.pub`, into `folder`. The server's certificate also holds `address`.
pub(super) fn make(folder: &Path, address: &str) -> Result<()> {
    let mut ca = params("bigfleet-e2e-ca", &[])?;
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    ca.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];
    let ca = CertifiedIssuer::self_signed(ca, new_key(folder, "ca")?)?;
    write(folder, "ca.crt", &ca.pem())?;

    let server_names = [&[address], &SERVER_NAMES[..]].concat();
    for (file, common_name, names, usage) in [
        ("server", "kube-apiserver", &server_names[..], ExtendedKeyUsagePurpose::ServerAuth),
        ("front-proxy", "front-proxy-client", &[], ExtendedKeyUsagePurpose::ClientAuth),
        ("kubelet-client", KUBELET_CLIENT, &[], ExtendedKeyUsagePurpose::ClientAuth),
    ] {
        let mut leaf = params(common_name, names)?;
        leaf.extended_key_usages = vec![usage];
        leaf.use_authority_key_identifier_extension = true;
        write(folder, &format!("{file}.crt"), &leaf.signed_by(&new_key(folder, file)?, &ca)?.pem())?;
    }

    // The API server signs tokens with a PKCS #8 key, but cannot read the public key from that format.
    write(folder, "sa.pub", &new_key(folder, "sa")?.public_key_pem())
}

/// The DER SubjectPublicKeyInfo of the CA in `folder`. kubeadm pins a CA by the hash of these bytes.
pub(super) fn ca_public_key(folder: &Path) -> Result<Vec<u8>> {
    let file = folder.join("ca.key");
    let pem = std::fs::read_to_string(&file).with_context(|| format!("cannot read {}", file.display()))?;
    Ok(KeyPair::from_pem(&pem)?.subject_public_key_info())
}

/// Writes `kubelet.key` into `folder`, and returns the PEM certificate signing request of the kubelet of `node`.
pub(super) fn kubelet_request(folder: &Path, node: &str) -> Result<String> {
    let mut request = params(&format!("system:node:{node}"), &[])?;
    request.distinguished_name.push(DnType::OrganizationName, "system:nodes");
    Ok(request.serialize_request(&new_key(folder, "kubelet")?)?.pem()?)
}

fn params(common_name: &str, names: &[&str]) -> Result<CertificateParams> {
    let mut params = CertificateParams::new(Vec::from_iter(names.iter().map(|name| (*name).to_owned())))?;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    Ok(params)
}

/// Generates a key and writes it to `<name>.key`.
fn new_key(folder: &Path, name: &str) -> Result<KeyPair> {
    let key = KeyPair::generate()?;
    let file = folder.join(format!("{name}.key"));
    // The mode is set at creation, so that other users can never read the key.
    let created = File::options().write(true).create(true).truncate(true).mode(0o600).open(&file);
    created
        .and_then(|mut created| created.write_all(key.serialize_pem().as_bytes()))
        .with_context(|| format!("cannot write {}", file.display()))?;
    Ok(key)
}

fn write(folder: &Path, name: &str, pem: &str) -> Result<()> {
    let file = folder.join(name);
    std::fs::write(&file, pem).with_context(|| format!("cannot write {}", file.display()))
}
