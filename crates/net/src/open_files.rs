//! The open-file limit. Every connection takes a descriptor, and the usual soft limit of 1,024 would stop a shard near
//! 1,000 sessions.

use std::io;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The soft limit to ask for when the hard limit is "unlimited", which macOS reports but refuses as a soft limit.
const WHEN_UNLIMITED: u64 = 10_240;

/// Raises the soft limit on open files to the hard limit. Child processes inherit it.
///
/// # Errors
/// The kernel refuses; the limit is unchanged.
pub fn raise_limit() -> io::Result<()> {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.unwrap_or(WHEN_UNLIMITED);
    if current.is_some_and(|current| current < wanted) {
        setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum })?;
    }
    Ok(())
}
