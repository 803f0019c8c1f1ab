//! Random ids that are unique across processes and restarts.

/// The operating system's random number generator failed.
#[derive(Debug, thiserror::Error)]
#[error("the operating system's random number generator failed: {source}")]
pub struct Error {
    #[from]
    source: getrandom::Error,
}

/// Returns a random number from the operating system's generator, for jitter and ids.
///
/// # Errors
/// When the generator cannot be read.
pub fn random_u64() -> Result<u64, Error> {
    let mut bytes = [0; 8];
    getrandom::fill(&mut bytes)?;
    Ok(u64::from_le_bytes(bytes))
}
