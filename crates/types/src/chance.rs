//! Injected randomness: logic takes an [`Rng`], which tests and simulations seed.

/// The former name of [`Rng`]. Rust cannot mark a re-export as deprecated.
pub use Rng as Chance;

/// A source of random numbers.
pub trait Rng: Send {
    /// 64 uniformly distributed bits.
    fn next_u64(&mut self) -> u64;

    /// A number in `0..n`; 0 when `n` is 0.
    fn below(&mut self, n: u64) -> u64 {
        // The high half of a 128-bit product maps the bits to the range with negligible bias.
        u64::try_from((u128::from(self.next_u64()) * u128::from(n)) >> 64).unwrap_or(0)
    }
}

/// Shuffles `things` in place. Every permutation is equally likely.
pub fn shuffle<T>(things: &mut [T], chance: &mut impl Rng) {
    for last in (1..things.len()).rev() {
        let bound = u64::try_from(last).unwrap_or(u64::MAX).saturating_add(1);
        things.swap(last, usize::try_from(chance.below(bound)).unwrap_or(last));
    }
}

/// The splitmix64 generator: small, and deterministic on every platform. Not for secrets.
#[derive(Debug, Clone)]
pub struct Seeded(u64);

impl Seeded {
    /// Creates a generator whose sequence depends only on `seed`.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }
}

impl Rng for Seeded {
    fn next_u64(&mut self) -> u64 {
        // Constants of Steele, Lea and Flood, "Fast splittable pseudorandom number generators" (2014).
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        z ^ (z >> 31)
    }
}
