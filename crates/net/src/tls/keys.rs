//! The newest key with which each cluster has connected. Its earlier keys are refused, so that a new certificate ends
//! the use of a leaked one.
//!
//! A renewal keeps the key and the serial number, and begins later. The validity therefore does not tell a key's age,
//! and BigFleet's CA writes the time of issue into the serial number.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use x509_parser::prelude::{FromDer as _, X509Certificate};

/// The first byte of a serial number that holds a time.
const DATED: u8 = 1;
/// How many of a cluster's replaced keys are remembered. A refused key is not renewed, so an even earlier one is
/// refused by its time alone.
const REPLACED_KEPT: usize = 4;

/// What a certificate tells about its key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Key {
    /// The beginning of the public key's SHA-256 hash.
    id: u64,
    /// In Unix nanoseconds.
    issued: u64,
    dating: Dating,
}

/// Where the time of issue comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Dating {
    /// The serial number, which no renewal changes.
    Serial,
    /// The start of the validity, in a certificate of BigFleet 0.4.0 or earlier. Any renewal may have moved it.
    EarlierRelease,
    /// The start of the validity, in a certificate of another issuer.
    Validity,
}

fn hash(public_key: &[u8]) -> [u8; 32] {
    let mut hash = [0; 32];
    hash.copy_from_slice(digest(&SHA256, public_key).as_ref());
    hash
}

/// The serial number of a new key's certificate. The hash makes it unique, and tells it from other issuers' numbers.
#[cfg(feature = "issue")]
pub(super) fn serial_number(public_key: &[u8], issued: std::time::SystemTime) -> Vec<u8> {
    let nanos = issued.duration_since(std::time::UNIX_EPOCH).unwrap_or_default().as_nanos();
    let nanos = u64::try_from(nanos).unwrap_or(u64::MAX);
    [&[DATED][..], &nanos.to_be_bytes(), &hash(public_key)[..8]].concat()
}

impl Key {
    /// Reads a certificate in DER, without verifying it. Returns `None` if it cannot be parsed.
    #[must_use]
    pub fn of(certificate: &[u8]) -> Option<Self> {
        let (_, parsed) = X509Certificate::from_der(certificate).ok()?;
        let (hash, serial) = (hash(&parsed.public_key().subject_public_key.data), parsed.raw_serial());
        let time = serial.strip_prefix(&[DATED]).and_then(|rest| rest.strip_suffix(&hash[..8]));
        let begin = u64::try_from(parsed.validity().not_before.timestamp()).unwrap_or_default();
        let begin = begin.saturating_mul(1_000_000_000);
        let (issued, dating) = match time.and_then(|time| time.try_into().ok()) {
            Some(time) => (u64::from_be_bytes(time), Dating::Serial),
            // Those releases took the first 20 bytes of the hash, whose beginning DER may shorten.
            None if serial.ends_with(&hash[4..20]) => (begin, Dating::EarlierRelease),
            None => (begin, Dating::Validity),
        };
        Some(Self { id: u64::from_be_bytes(*hash.first_chunk()?), issued, dating })
    }

    /// `Greater` if this key is newer than `other`, and `Equal` if that cannot be told.
    fn compare(&self, other: &Self) -> Ordering {
        match (self.dating, other.dating) {
            _ if self.id == other.id => Ordering::Equal,
            (Dating::Serial, Dating::EarlierRelease) => Ordering::Greater,
            (Dating::EarlierRelease, Dating::Serial) => Ordering::Less,
            _ => self.issued.cmp(&other.issued),
        }
    }
}

/// The refusal of a key that its cluster has replaced.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "cluster {0} has connected with a newer key, so this one is refused; give the operator the newest certificate, or \
     issue another with `bigfleet certs add-cluster {0}` of the shard's release, or with your own issuer"
)]
pub struct Replaced(String);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    /// As it was first seen, so that its renewals do not make it newer.
    newest: Key,
    /// The ids of the last replaced keys whose renewals could seem newer than `newest`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    replaced: Vec<u64>,
}

/// The keys of all clusters that have connected, by cluster id.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Keys(BTreeMap<String, Record>);

impl Keys {
    /// The name under which they are stored, in a directory or in a Secret.
    pub const FILE: &str = "cluster-keys.json";

    /// Reads the result of [`Self::to_json`].
    ///
    /// # Errors
    /// It is something else.
    pub fn from_json(json: &[u8]) -> Result<Self, serde_json::Error> {
        serde_json::from_slice(json).map(Self)
    }

    /// The stored form.
    #[must_use]
    pub fn to_json(&self) -> String {
        // Numbers in a map with string keys always serialize.
        serde_json::to_string(&self.0).unwrap_or_default()
    }

    /// Whether a key of `cluster` is recorded.
    #[must_use]
    pub fn knows(&self, cluster: &str) -> bool {
        self.0.contains_key(cluster)
    }

    /// Checks a key, and records nothing.
    ///
    /// # Errors
    /// The cluster has connected with a newer key.
    pub fn check(&self, cluster: &str, key: &Key) -> Result<(), Replaced> {
        let refuses =
            |record: &Record| record.replaced.contains(&key.id) || key.compare(&record.newest).is_lt();
        if self.0.get(cluster).is_some_and(refuses) { Err(Replaced(cluster.to_owned())) } else { Ok(()) }
    }

    /// Records that `cluster` has connected with `key`. Returns whether that is its first key or a newer one.
    pub fn record(&mut self, cluster: &str, key: Key) -> bool {
        let Some(record) = self.0.get_mut(cluster) else {
            self.0.insert(cluster.to_owned(), Record { newest: key, replaced: Vec::new() });
            return true;
        };
        if record.replaced.contains(&key.id) || key.compare(&record.newest).is_le() {
            return false;
        }
        let previous = std::mem::replace(&mut record.newest, key);
        if previous.dating != Dating::Serial {
            record.replaced.insert(0, previous.id);
            record.replaced.truncate(REPLACED_KEPT);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::Dating::{EarlierRelease, Serial, Validity};
    use super::*;

    fn key(id: u64, issued: u64, dating: Dating) -> Key {
        Key { id, issued, dating }
    }

    /// Whether `asking` is accepted after a restart, once `connected` have connected in that order.
    fn accepts(connected: &[Key], asking: Key) -> bool {
        let mut keys = Keys::default();
        for key in connected {
            keys.record("east", *key);
        }
        let keys = Keys::from_json(keys.to_json().as_bytes()).unwrap();
        keys.check("west", &asking).unwrap();
        keys.check("east", &asking).is_ok()
    }

    #[test]
    fn only_keys_before_the_newest_that_has_connected_are_refused() {
        for dating in [Serial, EarlierRelease, Validity] {
            let [old, new, next] = [1, 2, 3].map(|n| key(n, n, dating));
            for connected in [&[new][..], &[old, new], &[new, old]] {
                assert_eq!([old, new, next].map(|key| accepts(connected, key)), [false, true, true]);
            }
        }
    }

    #[test]
    fn a_renewal_does_not_make_a_key_newer() {
        for dating in [EarlierRelease, Validity] {
            let (old, new, renewed) = (key(1, 10, dating), key(2, 20, dating), key(1, 30, dating));
            assert!(accepts(&[old, renewed], new) && accepts(&[renewed], old));
            assert!(!accepts(&[old, renewed, new], renewed) && accepts(&[old, new, renewed], new));
        }
        let (new, renewed) = (key(2, 20, Serial), key(1, 30, EarlierRelease));
        assert!(accepts(&[renewed], new) && !accepts(&[new], renewed));
    }

    #[test]
    fn a_cluster_can_change_its_issuer() {
        for (from, to) in [(Serial, Validity), (Validity, Serial), (EarlierRelease, Validity)] {
            let (old, new) = (key(1, 10, from), key(2, 20, to));
            assert!(accepts(&[old], new) && !accepts(&[old, new], old));
        }
    }

    #[test]
    fn keys_of_the_same_second_are_both_accepted() {
        let [one, other] = [1, 2].map(|id| key(id, 10, Validity));
        assert!(accepts(&[one, other], one) && accepts(&[one, other], other));
    }

    #[test]
    fn the_serial_number_of_an_earlier_release_is_recognized() {
        let (pair, mut params) = (rcgen::KeyPair::generate().unwrap(), rcgen::CertificateParams::default());
        let dating = |params: &rcgen::CertificateParams| {
            Key::of(params.self_signed(&pair).unwrap().der()).unwrap().dating
        };
        assert_eq!(dating(&params), EarlierRelease);
        params.serial_number = Some(vec![DATED; 17].into());
        assert_eq!(dating(&params), Validity);
    }
}
