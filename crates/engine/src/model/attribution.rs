//! For whom a machine is there, in numbers and in texts.

use bigfleet_types::{ClusterId, Fingerprint, Group, Machine, NeedKey};
use smallvec::SmallVec;

use crate::base::index::{ClusterIx, StampIx};

/// The Need for which a machine is bound, created or drained.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Owner {
    pub(crate) cluster: ClusterIx,
    pub(crate) stamp: StampIx,
}

impl Owner {
    /// That of all other machines.
    pub(crate) const NOBODY: Self = Self { cluster: ClusterIx::NONE, stamp: StampIx::NONE };
}

/// An [`Owner`] in texts.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct OwnerName<'a> {
    pub(crate) cluster: &'a ClusterId,
    pub(crate) stamp: Stamp,
}

impl<'a> OwnerName<'a> {
    pub(crate) fn of_need(key: &'a NeedKey) -> Self {
        Self { cluster: &key.cluster, stamp: Stamp::of(key.fingerprint, &key.group) }
    }

    /// A stamp without a group is one whose group is empty.
    pub(crate) fn of_bound(Machine { cluster, attribution, .. }: &'a Machine) -> Option<Self> {
        let group = attribution.group.as_deref().unwrap_or("");
        let stamp = attribution.fingerprint.as_ref().map(|text| Stamp::join(text.as_bytes(), group));
        Some(Self { cluster: cluster.as_ref()?, stamp: stamp.unwrap_or_default() })
    }
}

/// Fingerprint and group in one byte string. The empty one is no stamp at all.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Stamp(SmallVec<[u8; 96]>);

impl Stamp {
    /// No UTF-8 text has this byte.
    const SEPARATOR: u8 = 0xFF;

    pub(crate) fn of(fingerprint: Fingerprint, group: &Group) -> Self {
        Self::join(&fingerprint.digits(), group.as_str())
    }

    fn join(fingerprint: &[u8], group: &str) -> Self {
        let mut bytes = SmallVec::from_slice(fingerprint);
        bytes.push(Self::SEPARATOR);
        bytes.extend_from_slice(group.as_bytes());
        Self(bytes)
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// Fingerprint and group of such bytes.
    pub(crate) fn split(bytes: &[u8]) -> Option<(&str, &str)> {
        let mut parts = bytes.split(|byte| *byte == Self::SEPARATOR).flat_map(str::from_utf8);
        parts.next().zip(parts.next())
    }
}

#[cfg(test)]
mod tests {
    use super::Stamp;

    proptest::proptest! {
        #[test]
        fn a_stamp_keeps_any_two_texts_apart(fingerprint in "[ÿa\\x00]{0,3}", group in "[ÿa\\x00]{0,3}|.{99}") {
            let stamp = Stamp::join(fingerprint.as_bytes(), &group);
            assert_eq!(Stamp::split(stamp.bytes()), Some((&*fingerprint, &*group)));
            assert_eq!(Stamp::split(Stamp::default().bytes()), None);
        }
    }
}
