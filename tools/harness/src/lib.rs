//! Runs BigFleet's programs, and the servers around them, as child processes.
//!
//! Only BigFleet's own tests use this crate, so its items are hidden and may change in any release.

#![doc(hidden)]

mod build;
pub mod golden;
pub mod http;
mod invocation;
mod ports;
mod process;
mod program;
pub mod reaper;

use std::time::{Duration, Instant};

use anyhow::{Result, bail};

pub use build::build_command;
pub use invocation::Invocation;
pub use ports::{free_address, free_ports};
pub use process::{Process, STOP_WITHIN, tail};
pub use program::{Launcher, Program, Programs, command};

/// The shortest and the longest pause between two attempts of [`retry`].
const PAUSES: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(5));

/// Calls `look` until it succeeds, and `check` after each failure.
///
/// # Errors
/// `check` fails, or `deadline` passes. The message then has `what` and the last error of `look`.
pub fn retry<S, T>(
    state: &mut S,
    what: &str,
    deadline: Instant,
    mut check: impl FnMut(&mut S) -> Result<()>,
    mut look: impl FnMut(&mut S) -> Result<T>,
) -> Result<T> {
    let start = Instant::now();
    loop {
        let looked = Instant::now();
        let error = match look(state) {
            Ok(found) => return Ok(found),
            Err(error) => error,
        };
        check(state)?;
        if Instant::now() > deadline {
            bail!("timed out after {} s waiting for {what}: {error:#}", start.elapsed().as_secs());
        }
        // An expensive `look` without a pause would take a core from the work that is awaited.
        std::thread::sleep((2 * looked.elapsed()).clamp(PAUSES.0, PAUSES.1));
    }
}
