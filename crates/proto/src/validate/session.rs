//! Session frames that are not roll-ups.

use std::fmt;
use std::time::Duration;

use bigfleet_types::{ClusterId, provider};
use bytes::Bytes;

use super::{Error, Problem, shown};
use crate::v1alpha1::{BootstrapBlobResponse, Hello};

/// The only protocol version.
pub const PROTOCOL_VERSION: &str = "v1alpha1";
/// The maximum size of a bootstrap blob, in bytes.
pub const MAX_BLOB_BYTES: usize = 256 << 10;
/// The maximum number of offerings in a price list.
pub const MAX_OFFERINGS: usize = 1024;
/// The maximum number of offerings in a price list that is a catalogue.
pub const MAX_CATALOGUE_OFFERINGS: usize = 8192;
/// The lifetime of a blob for which the operator gives no TTL.
pub(crate) const UNKNOWN_TTL: Duration = Duration::from_secs(600);
/// The shard discards a blob that is valid for this long or less.
pub const UNUSABLE_TTL: Duration = Duration::from_secs(30);
/// The length in bytes at which an operator's error is truncated.
const MAX_REASON_BYTES: usize = 4 << 10;

/// The most providers in a Hello.
const MAX_PROVIDERS: usize = 256;

/// Validates a Hello and returns its cluster.
///
/// # Errors
/// `cluster_id` or `providers` is invalid, or `protocol_version` is unsupported. An empty version means the only existing
/// one.
pub fn hello(hello: &Hello) -> Result<ClusterId, Error> {
    let cluster =
        ClusterId::parse(&hello.cluster_id).map_err(|error| Error::at("cluster_id", Problem::Id(error)))?;
    if hello.providers.len() > MAX_PROVIDERS {
        return Err(Error::at(
            "providers",
            Problem::TooMany { found: hello.providers.len(), limit: MAX_PROVIDERS },
        ));
    }
    if let Some(name) = hello.providers.iter().find(|name| provider::check_name(name).is_err()) {
        return Err(Error::at(
            "providers",
            Problem::OutOfRange { found: shown(name), expected: "a provider name" },
        ));
    }
    match hello.protocol_version.as_str() {
        "" | PROTOCOL_VERSION => Ok(cluster),
        other => Err(Error::at("protocol_version", Problem::UnknownVersion(shown(other)))),
    }
}

/// The bootstrap data with which a machine joins its cluster. It is a credential, so it is never printed or
/// stored.
#[derive(Clone, PartialEq, Eq)]
pub struct Blob {
    /// The data, 1 byte to 256 KiB.
    pub user_data: Bytes,
    /// How long the data is valid after it is received.
    pub ttl: Duration,
}

impl fmt::Debug for Blob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Blob({} secret bytes, ttl {:?})", self.user_data.len(), self.ttl)
    }
}

/// The reason that a bootstrap response has no usable blob.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoBlob {
    /// The operator returned an error.
    #[error("the operator answered: {0}")]
    Operator(String),
    /// The response is invalid.
    #[error(transparent)]
    Invalid(#[from] Error),
}

/// Validates the response to a bootstrap request. The caller must match it by `request_id` to a request of
/// the same session.
///
/// # Errors
/// [`NoBlob`]. An error from the operator takes precedence over all other fields.
pub fn blob(response: BootstrapBlobResponse) -> Result<Blob, NoBlob> {
    if !response.error.is_empty() {
        let end = response.error.floor_char_boundary(MAX_REASON_BYTES);
        return Err(NoBlob::Operator(response.error[..end].to_owned()));
    }
    let found = response.user_data.len();
    if found == 0 {
        return Err(Error::at("user_data", Problem::Empty).into());
    }
    if found > MAX_BLOB_BYTES {
        return Err(Error::at("user_data", Problem::TooLong { found, limit: MAX_BLOB_BYTES }).into());
    }
    let ttl = match u64::try_from(response.ttl_seconds) {
        Ok(0) => UNKNOWN_TTL,
        Ok(seconds) => Duration::from_secs(seconds),
        Err(_) => {
            let problem = Problem::TooSmall { found: response.ttl_seconds, least: 0 };
            return Err(Error::at("ttl_seconds", problem).into());
        }
    };
    Ok(Blob { user_data: response.user_data, ttl })
}
