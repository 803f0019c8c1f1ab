//! A peer's identity: the single `bigfleet://` URI among its certificate's subject alternative names.

use std::fmt;

use rustls_pki_types::CertificateDer;

const SCHEME: &str = "bigfleet";
/// Longest id, in bytes.
const MAX_ID: usize = 253;

/// The role of a certificate's owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// The operator of a cluster; the id is the cluster's.
    Cluster,
    /// A shard.
    Shard,
    /// A coordinator replica.
    Coordinator,
    /// A provider.
    Provider,
    /// A user or program with write access. It has no id.
    Admin,
    /// A user or program with read-only access. It has no id.
    Readonly,
    /// The holder of a join token, who can only get the first certificate of the cluster with this id.
    Join,
}

impl Role {
    /// Every role.
    pub const ALL: &'static [Self] = &[
        Self::Cluster,
        Self::Shard,
        Self::Coordinator,
        Self::Provider,
        Self::Admin,
        Self::Readonly,
        Self::Join,
    ];

    /// The role's name in a URI.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Cluster => "cluster",
            Self::Shard => "shard",
            Self::Coordinator => "coordinator",
            Self::Provider => "provider",
            Self::Admin => "admin",
            Self::Readonly => "readonly",
            Self::Join => "join",
        }
    }

    fn has_id(self) -> bool {
        !matches!(self, Self::Admin | Self::Readonly)
    }

    pub(super) fn either(roles: &[Self]) -> String {
        Vec::from_iter(roles.iter().map(|role| role.name())).join(" or ")
    }
}

/// A role with its id, such as `shard/shard-0`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Identity {
    /// The owner's role.
    pub role: Role,
    /// The owner's id; empty for roles that have none.
    pub id: String,
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.role.name())?;
        if self.role.has_id() { write!(f, "/{}", self.id) } else { Ok(()) }
    }
}

impl Identity {
    /// The URI that represents this identity in a certificate.
    #[must_use]
    pub fn uri(&self) -> String {
        format!("{SCHEME}://{self}")
    }

    /// Parses a `bigfleet://` URI. Returns `None` if the role or id is invalid.
    #[must_use]
    pub fn of_uri(uri: &str) -> Option<Self> {
        Self::parse(uri.strip_prefix("bigfleet://")?)
    }

    /// Parses the part after `bigfleet://`. Valid ids never need percent-decoding.
    fn parse(text: &str) -> Option<Self> {
        let (name, id) = text.split_once('/').map_or((text, None), |(name, id)| (name, Some(id)));
        let role = *Role::ALL.iter().find(|role| role.name() == name)?;
        let is_valid = id.map_or(!role.has_id(), |id| role.has_id() && is_id(id));
        is_valid.then(|| Self { role, id: id.unwrap_or_default().to_owned() })
    }
}

fn is_id(id: &str) -> bool {
    let edge = |byte: Option<&u8>| byte.is_some_and(|b| b.is_ascii_lowercase() || b.is_ascii_digit());
    let inner = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'.' || b == b'-';
    let bytes = id.as_bytes();
    bytes.len() <= MAX_ID && edge(bytes.first()) && edge(bytes.last()) && bytes.iter().all(|b| inner(*b))
}

/// The reason why a peer has no usable identity.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unknown {
    /// The certificate has no `bigfleet://` URI.
    #[error("no URI SAN that starts with bigfleet://")]
    None,
    /// The certificate has several `bigfleet://` URIs, so its identity is ambiguous.
    #[error("{0} URI SANs that start with bigfleet://, instead of exactly one")]
    Several(usize),
    /// The URI is not a valid identity.
    #[error("the URI SAN {0:?}, which does not name a BigFleet role")]
    Malformed(String),
    /// The certificate cannot be read.
    #[error("the certificate cannot be read: {0}")]
    Unreadable(String),
    /// There is no certificate.
    #[error("no certificate")]
    NoCertificate,
    /// The identity is on the deny list.
    #[error("{0} is on the deny list (--identity-denylist)")]
    Denied(String),
}

impl Unknown {
    /// The reason as a metric's label.
    #[must_use]
    pub fn label(&self) -> &'static str {
        match self {
            Self::None | Self::NoCertificate => "none",
            Self::Several(_) => "ambiguous",
            Self::Malformed(_) => "malformed",
            Self::Unreadable(_) => "unreadable",
            Self::Denied(_) => "denied",
        }
    }
}

/// The identity of a TLS peer. It is determined once per connection and attached to each request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer(pub Result<Identity, Unknown>);

impl Peer {
    /// Reads the identity from an already verified chain.
    #[must_use]
    pub fn of(chain: Option<&[CertificateDer<'_>]>) -> Self {
        Self(chain.and_then(<[_]>::first).ok_or(Unknown::NoCertificate).and_then(identity))
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Ok(identity) => identity.fmt(f),
            Err(unknown) => unknown.fmt(f),
        }
    }
}

fn identity(leaf: &CertificateDer<'_>) -> Result<Identity, Unknown> {
    let leaf = webpki::EndEntityCert::try_from(leaf).map_err(|e| Unknown::Unreadable(e.to_string()))?;
    let ours: Vec<&str> = leaf.valid_uri_names().filter(|uri| has_scheme(uri)).collect();
    match ours.as_slice() {
        [] => Err(Unknown::None),
        [uri] => Identity::of_uri(uri).ok_or_else(|| Unknown::Malformed((*uri).to_owned())),
        several => Err(Unknown::Several(several.len())),
    }
}

/// Whether a URI has the `bigfleet` scheme. Ignores case, so that a second URI in capitals is detected too.
fn has_scheme(uri: &str) -> bool {
    uri.split_once(':').is_some_and(|(scheme, _)| scheme.eq_ignore_ascii_case(SCHEME))
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair, SanType};

    use super::*;

    fn of(uris: &[&str]) -> Result<Identity, Unknown> {
        let mut params = CertificateParams::default();
        params.subject_alt_names = uris.iter().map(|uri| SanType::URI((*uri).try_into().unwrap())).collect();
        let cert = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
        identity(cert.der())
    }

    #[test]
    fn an_identity_needs_exactly_one_bigfleet_uri() {
        for (text, role, id) in [
            ("bigfleet://shard/shard-0", Role::Shard, "shard-0"),
            ("bigfleet://cluster/a.b-c", Role::Cluster, "a.b-c"),
            ("bigfleet://coordinator/1", Role::Coordinator, "1"),
            ("bigfleet://provider/x", Role::Provider, "x"),
            ("bigfleet://admin", Role::Admin, ""),
            ("bigfleet://readonly", Role::Readonly, ""),
        ] {
            let identity = of(&["spiffe://other/thing", text]).unwrap();
            assert_eq!((identity.role, identity.id.as_str()), (role, id));
            assert_eq!(identity.uri(), text);
        }
        assert_eq!(of(&[]), Err(Unknown::None));
        assert_eq!(of(&["spiffe://shard/x"]), Err(Unknown::None));
        assert_eq!(of(&["bigfleet://admin", "bigfleet://admin"]), Err(Unknown::Several(2)));
        assert_eq!(of(&["BIGFLEET://shard/x", "bigfleet://shard/x"]), Err(Unknown::Several(2)));
    }

    #[test]
    fn malformed_uris_give_no_identity() {
        for uri in [
            "BIGFLEET://shard/x",
            "bigfleet://shard/",
            "bigfleet://shard/x/",
            "bigfleet://shard/X",
            "bigfleet://shard/a%20b",
            "bigfleet://shard/-a",
            "bigfleet://shard",
            "bigfleet://admin/x",
            "bigfleet://Shard/x",
            "bigfleet:shard/x",
            "bigfleet://king/x",
        ] {
            assert_eq!(of(&[uri]), Err(Unknown::Malformed(uri.into())), "{uri}");
        }
    }
}
