//! Holds bootstrap blobs between the operator and the provider. They are never logged or stored, and are
//! zeroed after use.

use std::fmt;

use bytes::Bytes;
use zeroize::Zeroize as _;

/// A credential, whose memory is zeroed when its last reference is dropped. Copies in the transport's buffers
/// are overwritten by later frames.
pub struct Secret(Bytes);

impl Secret {
    /// Converts the credential for a provider request. The bytes are zeroed when the request is dropped.
    #[must_use]
    pub fn into_bytes(self) -> Bytes {
        self.0
    }
}

impl From<Bytes> for Secret {
    /// Takes the bytes, and zeroes the original buffer if it has no other reference.
    fn from(bytes: Bytes) -> Self {
        let kept = Wiped(bytes.to_vec());
        if let Ok(mut source) = bytes.try_into_mut() {
            source.as_mut().zeroize();
        }
        Self(Bytes::from_owner(kept))
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} secret bytes", self.0.len())
    }
}

/// Bytes that are zeroed on drop.
struct Wiped(Vec<u8>);

impl AsRef<[u8]> for Wiped {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Wiped {
    fn drop(&mut self) {
        self.0.as_mut_slice().zeroize();
        #[cfg(test)]
        tests::LAST_WIPED.with(|last| *last.borrow_mut() = Some(self.0.clone()));
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    thread_local! {
        /// The content of the last dropped secret, after zeroing.
        pub(super) static LAST_WIPED: RefCell<Option<Vec<u8>>> = const { RefCell::new(None) };
    }

    fn wiped() -> Option<Vec<u8>> {
        LAST_WIPED.take()
    }

    #[test]
    fn a_secret_is_wiped_with_the_last_of_its_bytes_and_not_before() {
        let message = Secret::from(Bytes::from_static(b"token")).into_bytes();
        assert_eq!(&*message, b"token");
        let again = message.clone();
        drop(message);
        assert_eq!((wiped(), &*again), (None, &b"token"[..]), "the message may be sent once more");
        drop(again);
        assert_eq!(wiped(), Some(vec![0; 5]));
        drop(Secret::from(Bytes::from_static(b"unused")));
        assert_eq!(wiped(), Some(vec![0; 6]));
    }

    #[test]
    fn a_secret_prints_its_size_only() {
        let secret = Secret::from(Bytes::from(vec![b'x'; 7]));
        assert_eq!(format!("{secret:?}"), "7 secret bytes");
    }
}
