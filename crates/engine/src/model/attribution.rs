//! Need attribution: which Need a machine is bound, created or drained for.

use bigfleet_types::{ClusterId, Fingerprint, Group, Machine, NeedKey};
use smallvec::SmallVec;

use crate::base::index::{AttributionIx, ClusterIx};

/// The Need for which a machine is bound, created or drained, as interned indices.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Owner {
    pub(crate) cluster: ClusterIx,
    pub(crate) attribution: AttributionIx,
}

impl Owner {
    /// The owner of a machine that is for no known Need.
    pub(crate) const NOBODY: Self = Self { cluster: ClusterIx::NONE, attribution: AttributionIx::NONE };
}

/// An [`Owner`] before interning.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct OwnerName<'a> {
    pub(crate) cluster: &'a ClusterId,
    pub(crate) attribution: NeedAttribution,
}

impl<'a> OwnerName<'a> {
    pub(crate) fn of_need(key: &'a NeedKey) -> Self {
        Self { cluster: &key.cluster, attribution: NeedAttribution::of(key.fingerprint, &key.group) }
    }

    /// The owner of a bound machine. A missing group counts as the empty group.
    pub(crate) fn of_bound(Machine { cluster, attribution, .. }: &'a Machine) -> Option<Self> {
        let group = attribution.group.as_deref().unwrap_or("");
        let attribution =
            attribution.fingerprint.as_ref().map(|text| NeedAttribution::join(text.as_bytes(), group));
        Some(Self { cluster: cluster.as_ref()?, attribution: attribution.unwrap_or_default() })
    }
}

/// A fingerprint and a group in one byte string. The empty string means no attribution.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct NeedAttribution(SmallVec<u8, 96>);

impl NeedAttribution {
    /// This byte never occurs in UTF-8.
    const SEPARATOR: u8 = 0xFF;

    pub(crate) fn of(fingerprint: Fingerprint, group: &Group) -> Self {
        Self::join(&fingerprint.digits(), group.as_str())
    }

    fn join(fingerprint: &[u8], group: &str) -> Self {
        let mut bytes = SmallVec::from(fingerprint);
        bytes.push(Self::SEPARATOR);
        bytes.extend(group.as_bytes());
        Self(bytes)
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// Splits the result of [`Self::bytes`] into fingerprint and group.
    pub(crate) fn split(bytes: &[u8]) -> Option<(&str, &str)> {
        let mut parts = bytes.split(|byte| *byte == Self::SEPARATOR).flat_map(str::from_utf8);
        parts.next().zip(parts.next())
    }
}

#[cfg(test)]
mod tests {
    use super::NeedAttribution;

    proptest::proptest! {
        #[test]
        fn an_attribution_keeps_any_two_texts_apart(fingerprint in "[ÿa\\x00]{0,3}", group in "[ÿa\\x00]{0,3}|.{99}") {
            let attribution = NeedAttribution::join(fingerprint.as_bytes(), &group);
            assert_eq!(NeedAttribution::split(attribution.bytes()), Some((&*fingerprint, &*group)));
            assert_eq!(NeedAttribution::split(NeedAttribution::default().bytes()), None);
        }
    }
}
