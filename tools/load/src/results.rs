//! Measurements, and the file that collects those of several runs.

use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::path::Path;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use crate::fleet::Size;
use crate::stages::{Ramp, RampResult, SoakResult, SteadyResult};

/// Which executable is measured, with which operators.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Variant {
    /// Roll-ups without units and node reports.
    Plain,
    /// Roll-ups with units and node reports.
    Reports,
    /// As `Reports`, with mutual TLS on every connection.
    Tls,
    /// The baseline executable, without units and node reports.
    Baseline,
}

/// A workload and its result.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// A ramp or backlog.
    Ramp(Ramp, RampResult),
    /// Unchanged roll-ups.
    Steady(Size, SteadyResult),
    /// Steady churn.
    Soak(Size, SoakResult),
}

/// One line of a results file.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Measurement {
    /// The executable and operator variant.
    pub variant: Variant,
    /// The workload and its result.
    #[serde(flatten)]
    pub outcome: Outcome,
}

impl Measurement {
    /// Appends the measurement to a JSON Lines file.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn append_to(&self, path: &Path) -> Result<()> {
        let line = serde_json::to_string(self)? + "\n";
        let file = File::options().create(true).append(true).open(path);
        file.and_then(|mut file| file.write_all(line.as_bytes()))
            .with_context(|| format!("cannot write {}", path.display()))
    }
}

/// Reads a results file, oldest first. A file that does not exist has none.
///
/// # Errors
/// When it cannot be read, or a line is not a measurement.
pub fn read(path: &Path) -> Result<Vec<Measurement>> {
    let text = match fs::read_to_string(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        text => text.with_context(|| format!("cannot read {}", path.display()))?,
    };
    let parse = |(number, line): (u32, &str)| {
        serde_json::from_str(line)
            .with_context(|| format!("{}:{number} is not a measurement", path.display()))
    };
    (1..).zip(text.lines()).map(parse).collect()
}
