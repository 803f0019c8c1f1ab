//! The `ca.crt` of a provider.
//!
//! The public providers accept every client that their `ca.crt` verifies. So it does not hold the CA's own certificate,
//! but one with the same name and key, and a name constraint that permits only `bigfleet://shard/...`. Go and OpenSSL
//! enforce that, and the shards keep their certificates.
//!
//! rustls refuses every client under a constraint on URIs. For providers on the kit, which check the identity
//! themselves, a second certificate has no constraint. It becomes valid only in the year 9999: rustls ignores the
//! validity of a CA, and Go and OpenSSL do not.

use rcgen::{
    BasicConstraints, CertificateParams, CustomExtension, DistinguishedName, DnType, DnValue, Error, IsCa,
    Issuer, KeyIdMethod, KeyPair, KeyUsagePurpose, SubjectPublicKeyInfo, date_time_ymd,
};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject as _;
use x509_parser::asn1_rs::Tag;
use x509_parser::prelude::{FromDer as _, ParsedExtension, X509Certificate, X509Name};

const NAME_CONSTRAINTS: &[u64] = &[2, 5, 29, 30];
/// `permittedSubtrees` with the URI host `shard`, in DER. rcgen has no type for a constraint on URIs.
const ONLY_SHARDS: &[u8] = b"\x30\x0b\xa0\x09\x30\x07\x86\x05shard";

/// Converts each CA of `bundle`. `key` signs all results, because nobody verifies the signature of a trusted CA.
pub(super) fn of(bundle: &str, key: &KeyPair) -> Result<String, Error> {
    let mut converted = String::new();
    for der in CertificateDer::pem_slice_iter(bundle.as_bytes()) {
        let der = der.map_err(|_| Error::CouldNotParseCertificate)?;
        let (_, ca) = X509Certificate::from_der(&der).map_err(|_| Error::CouldNotParseCertificate)?;
        let (mut constrained, mut for_rustls) = (parameters(&ca, 1)?, parameters(&ca, 2)?);
        let mut constraint = CustomExtension::from_oid_content(NAME_CONSTRAINTS, ONLY_SHARDS.to_vec());
        constraint.set_criticality(true);
        constrained.custom_extensions.push(constraint);
        (for_rustls.not_before, for_rustls.not_after) =
            (date_time_ymd(9999, 1, 1), date_time_ymd(9999, 1, 2));
        let public_key = SubjectPublicKeyInfo::from_der(ca.public_key().raw)?;
        for params in [constrained, for_rustls] {
            converted += &params.signed_by(&public_key, &Issuer::from_params(&params, key))?.pem();
        }
    }
    Ok(converted)
}

/// Has all by which a verifier finds the issuer of the certificates that `ca` has signed.
fn parameters(ca: &X509Certificate<'_>, serial_number: u64) -> Result<CertificateParams, Error> {
    let mut params = CertificateParams::default();
    params.distinguished_name = name(ca.subject())?;
    params.serial_number = Some(serial_number.into());
    params.not_before = ca.validity().not_before.to_datetime();
    params.not_after = ca.validity().not_after.to_datetime();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    for extension in ca.extensions() {
        if let ParsedExtension::SubjectKeyIdentifier(id) = extension.parsed_extension() {
            params.key_identifier_method = KeyIdMethod::PreSpecified(id.0.to_vec());
        }
    }
    Ok(params)
}

/// Keeps each value's string type, because Go compares names byte by byte.
fn name(subject: &X509Name<'_>) -> Result<DistinguishedName, Error> {
    let mut name = DistinguishedName::new();
    for attribute in subject.iter_attributes() {
        let oid = Vec::from_iter(attribute.attr_type().iter().ok_or(Error::CouldNotParseCertificate)?);
        let text = str::from_utf8(attribute.as_slice()).map_err(|_| Error::CouldNotParseCertificate)?;
        let value = match attribute.attr_value().tag() {
            Tag::Utf8String => DnValue::Utf8String(text.to_owned()),
            Tag::PrintableString => DnValue::PrintableString(text.try_into()?),
            Tag::Ia5String => DnValue::Ia5String(text.try_into()?),
            Tag::TeletexString => DnValue::TeletexString(text.try_into()?),
            _ => return Err(Error::CouldNotParseCertificate),
        };
        name.push(DnType::from_oid(&oid), value);
    }
    Ok(name)
}

#[cfg(test)]
mod tests {
    use x509_parser::prelude::GeneralName;

    use super::*;

    /// `cargo xtask e2e-install` checks the effect with Go's verifier.
    #[test]
    fn each_ca_that_is_valid_now_permits_only_shards_and_keeps_its_name_and_key() {
        let keys = [(); 2].map(|()| KeyPair::generate().unwrap());
        let mut params = CertificateParams::default();
        params
            .distinguished_name
            .push(DnType::CountryName, DnValue::PrintableString("DE".try_into().unwrap()));
        let originals = keys.each_ref().map(|key| params.self_signed(key).unwrap());
        let bundle = of(&originals.each_ref().map(rcgen::Certificate::pem).concat(), &keys[0]).unwrap();

        let all = Vec::from_iter(CertificateDer::pem_slice_iter(bundle.as_bytes()).flatten());
        let parsed = all.iter().map(|der| X509Certificate::from_der(der).unwrap().1);
        let valid = Vec::from_iter(parsed.filter(|ca| ca.validity().is_valid()));
        assert_eq!((all.len(), valid.len()), (4, 2));
        for (ca, original) in valid.iter().zip(&originals) {
            let (_, original) = X509Certificate::from_der(original.der()).unwrap();
            assert_eq!(
                (ca.subject().as_raw(), ca.public_key()),
                (original.subject().as_raw(), original.public_key())
            );
            let permitted =
                ca.name_constraints().unwrap().unwrap().value.permitted_subtrees.as_ref().unwrap();
            assert_eq!(Vec::from_iter(permitted.iter().map(|tree| &tree.base)), [&GeneralName::URI("shard")]);
        }
    }
}
