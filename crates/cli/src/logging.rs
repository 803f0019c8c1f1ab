//! Log setup. Logs go to standard error as text or JSON; the demo redirects them to a file while it draws on the terminal.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::Path;
use std::sync::OnceLock;

use tracing::Level;

use crate::config::kind::{Choice, OneOf};
use crate::config::settings;

#[derive(Debug, Clone, Copy)]
pub(crate) enum Format {
    Text,
    Json,
}

impl Choice for Format {
    const WORDS: &'static [(&'static str, Self)] = &[("text", Self::Text), ("json", Self::Json)];
}

impl Choice for Level {
    const WORDS: &'static [(&'static str, Self)] = &[
        ("error", Self::ERROR),
        ("warn", Self::WARN),
        ("info", Self::INFO),
        ("debug", Self::DEBUG),
        ("trace", Self::TRACE),
    ];
}

settings! {
    pub(crate) struct LogFlags {
        /// Format of the log lines on standard error
        "log-format" => format: OneOf<Format> = "text",
        /// Minimum severity to log
        "log-level" => level: OneOf<Level> = "info",
    }
}

impl LogFlags {
    /// Installs the process's logger.
    pub(crate) fn start(&self) {
        // The Raft library logs dumps of its state, and an error for each missed heartbeat. The Kubernetes client logs whole
        // responses of failed calls, which our own code reports in words.
        let filter = tracing_subscriber::EnvFilter::new(match self.level {
            Level::TRACE => "trace".to_owned(),
            level => format!(
                "{level},openraft=off,kube_runtime=off,kube_client::client=off,kube_client::client::tls=warn"
            ),
        });
        let builder = tracing_subscriber::fmt().with_env_filter(filter).with_writer(sink);
        // A second call in one process (tests) keeps the first subscriber.
        let _ = match self.format {
            Format::Json => builder.json().try_init(),
            Format::Text => builder.with_ansi(false).with_target(false).try_init(),
        };
    }
}

/// The file that replaces standard error as the log's destination, if any.
static LOG_FILE: OnceLock<File> = OnceLock::new();

fn sink() -> Box<dyn Write> {
    match LOG_FILE.get() {
        Some(file) => Box::new(file),
        None => Box::new(io::stderr()),
    }
}

/// Appends all further log lines to this file.
///
/// # Errors
/// The file cannot be opened. The destination is then unchanged.
pub(crate) fn into_file(path: &Path) -> io::Result<()> {
    let file = OpenOptions::new().create(true).append(true).open(path)?;
    // A second call in one process (tests) keeps the first file.
    let _ = LOG_FILE.set(file);
    Ok(())
}
