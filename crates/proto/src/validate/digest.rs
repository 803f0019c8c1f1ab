//! Digests for detecting unchanged input: SipHash-1-3 with a random per-process key, so that a peer cannot
//! construct collisions.

use std::hash::{BuildHasher as _, RandomState};

use siphasher::{sip, sip128};

fn random_key() -> (u64, u64) {
    // The standard library seeds its keys from the operating system.
    let state = RandomState::new();
    (state.hash_one(0_u64), state.hash_one(1_u64))
}

/// A key for 64-bit digests, for input that is compared with one other input.
#[derive(Clone)]
pub(super) struct Key(sip::SipHasher13);

/// A key for 128-bit digests, for input that is looked up by its digest.
#[derive(Clone)]
pub(super) struct WideKey(sip128::SipHasher13);

impl Default for Key {
    fn default() -> Self {
        let (low, high) = random_key();
        Self(sip::SipHasher13::new_with_keys(low, high))
    }
}

impl Default for WideKey {
    fn default() -> Self {
        let (low, high) = random_key();
        Self(sip128::SipHasher13::new_with_keys(low, high))
    }
}

impl Key {
    pub(super) fn hasher(&self) -> sip::SipHasher13 {
        self.0
    }

    pub(super) fn of(&self, bytes: &[u8]) -> u64 {
        self.0.hash(bytes)
    }
}

impl WideKey {
    pub(super) fn hasher(&self) -> sip128::SipHasher13 {
        self.0
    }

    pub(super) fn of(&self, bytes: &[u8]) -> u128 {
        self.0.hash(bytes).as_u128()
    }
}

// A derived `Debug` would print the key.
impl std::fmt::Debug for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Key")
    }
}

impl std::fmt::Debug for WideKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("WideKey")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_depend_on_the_key_and_on_every_byte() {
        let (key, wide) = (Key::default(), WideKey::default());
        assert_eq!((key.of(b"row"), wide.of(b"row")), (key.of(b"row"), wide.of(b"row")));
        assert_ne!(key.of(b"row"), Key::default().of(b"row"));
        assert_ne!(wide.of(b"row"), WideKey::default().of(b"row"));
        assert_ne!(key.of(b"row"), key.of(b"row\0"));
        assert_ne!(wide.of(b"row"), wide.of(b"row\0"));
    }
}
