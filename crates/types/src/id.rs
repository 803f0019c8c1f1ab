//! Identifiers. All are opaque text compared bytewise, so their order is the same after a restart.

use std::fmt;
use std::sync::Arc;

/// The reason why a string is not a valid id.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum IdError {
    /// The text is empty.
    #[error("must not be empty")]
    Empty,
    /// The text is longer than the 253 bytes that fit a DNS name, a metric label and a URI segment.
    #[error("has {0} bytes, at most 253 are allowed")]
    TooLong(usize),
    /// The text contains a space, a control character or a non-ASCII byte.
    #[error("must be printable ASCII without blanks")]
    NotPrintable,
}

const MAX_ID_BYTES: usize = 253;

macro_rules! text_id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(Arc<str>);

        impl $name {
            /// Validates an id from external input: 1 to 253 bytes of printable ASCII without spaces.
            ///
            /// # Errors
            /// The text breaks one of these rules.
            pub fn parse(text: &str) -> Result<Self, IdError> {
                if text.is_empty() {
                    return Err(IdError::Empty);
                }
                if text.len() > MAX_ID_BYTES {
                    return Err(IdError::TooLong(text.len()));
                }
                if !text.bytes().all(|b| b.is_ascii_graphic()) {
                    return Err(IdError::NotPrintable);
                }
                Ok(Self(text.into()))
            }

            /// Wraps a string that is known to be a valid id (in tests, seed data or generated ids) without
            /// checking it.
            #[must_use]
            pub fn trusted(text: impl Into<Arc<str>>) -> Self {
                Self(text.into())
            }

            /// The id as text.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(&*self.0, f)
            }
        }

        impl std::borrow::Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }
    };
}

text_id!(
    /// The id of a Kubernetes cluster, as reported by its operator.
    ClusterId
);
text_id!(
    /// The id of a machine or quota slot, assigned by its provider. Stable for the life of the slot.
    MachineId
);
text_id!(
    /// The id of a shard.
    ShardId
);

/// A name that separates Needs with the same profile: one per gang or kind of device, otherwise empty. Only
/// equality is meaningful.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Group(Option<Arc<str>>);

impl Group {
    /// The empty group, which plain Needs carry.
    pub const NONE: Self = Self(None);

    /// Wraps a group text; the empty text is [`Group::NONE`].
    #[must_use]
    pub fn new(text: &str) -> Self {
        Self((!text.is_empty()).then(|| text.into()))
    }

    /// The group as text, `""` for none.
    #[must_use]
    pub fn as_str(&self) -> &str {
        self.0.as_deref().unwrap_or("")
    }

    /// Whether this is the empty group.
    #[must_use]
    pub fn is_none(&self) -> bool {
        self.0.is_none()
    }
}

impl fmt::Display for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

/// The identity of a profile: the first 16 bytes of SHA-256 over its canonical encoding. Prints as 32 lower-case
/// hex digits; byte order and text order agree.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Fingerprint(pub [u8; 16]);

impl Fingerprint {
    /// Parses 32 lower-case hex digits. Returns `None` for anything else, such as a fingerprint that another
    /// implementation stored on a machine.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let digits = text.as_bytes();
        if digits.len() != 32 {
            return None;
        }
        let mut bytes = [0u8; 16];
        for (byte, &[high, low]) in bytes.iter_mut().zip(digits.as_chunks().0) {
            *byte = nibble(high)? << 4 | nibble(low)?;
        }
        Some(Self(bytes))
    }

    /// The printed form: 32 lower-case hex digits in ASCII.
    #[must_use]
    pub fn digits(self) -> [u8; 32] {
        const DIGITS: &[u8; 16] = b"0123456789abcdef";
        let mut text = [0; 32];
        for (pair, byte) in text.as_chunks_mut().0.iter_mut().zip(self.0) {
            *pair = [DIGITS[usize::from(byte >> 4)], DIGITS[usize::from(byte & 15)]];
        }
        text
    }
}

fn nibble(digit: u8) -> Option<u8> {
    match digit {
        b'0'..=b'9' => Some(digit - b'0'),
        b'a'..=b'f' => Some(digit - b'a' + 10),
        _ => None,
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Write all digits in one call, because the engine formats the fingerprint of every Need.
        f.write_str(std::str::from_utf8(&self.digits()).map_err(|_| fmt::Error)?)
    }
}

impl fmt::Debug for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_refuse_what_cannot_be_a_label() {
        for (text, error) in [
            ("", IdError::Empty),
            ("a b", IdError::NotPrintable),
            ("a\n", IdError::NotPrintable),
            ("\u{e4}", IdError::NotPrintable),
        ] {
            assert_eq!(ClusterId::parse(text).unwrap_err(), error, "{text:?}");
        }
        assert_eq!(MachineId::parse(&"x".repeat(254)).unwrap_err(), IdError::TooLong(254));
        assert_eq!(MachineId::parse(&"x".repeat(253)).unwrap().as_str().len(), 253);
    }

    #[test]
    fn ids_order_by_bytes_not_by_number() {
        assert!(MachineId::trusted("gpu-10") < MachineId::trusted("gpu-2"));
    }

    #[test]
    fn fingerprints_print_and_parse() {
        let text = "7f965d2f2f2f500fe8c7f4137395a9fa";
        assert_eq!(Fingerprint::parse(text).unwrap().to_string(), text);
        for bad in ["", "7f", &text.to_uppercase(), "7f965d2f2f2f500fe8c7f4137395a9fg"] {
            assert_eq!(Fingerprint::parse(bad), None, "{bad}");
        }
    }
}
