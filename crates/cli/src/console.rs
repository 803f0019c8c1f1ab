//! Writing to standard output.

use std::io::Write as _;
use std::net::SocketAddr;

use anyhow::Context as _;

use crate::outcome::Outcome;

/// Prints `text` and flushes it. Unlike `print!`, returns an error instead of panicking when the pipe is closed.
pub(crate) fn print(text: &str) -> Outcome {
    let mut out = std::io::stdout().lock();
    Ok(out
        .write_all(text.as_bytes())
        .and_then(|()| out.flush())
        .context("cannot write to standard output")?)
}

/// Announces a listener with the line `ready NAME ADDRESS`, which scripts wait for.
pub(crate) fn ready(name: &str, address: SocketAddr) -> Outcome {
    print(&format!("ready {name} {address}\n"))
}
