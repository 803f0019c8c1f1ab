//! A whole file: an [`Input`] with its units and node reports.

use std::io::{self, Write};

use crate::model::{Input, Placement};
use crate::{Beside, NotThere, Refused, Report, explain, input, run};

/// Everything in a `bigfleet.decide/v1` file.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct State {
    /// Fleet, rows and policy.
    pub input: Input,
    /// Units, node reports and the fleet policy.
    pub placement: Placement,
    /// The shard's id, which selects its share in another fleet policy. It is not part of the file.
    pub shard: Option<String>,
}

impl State {
    /// Combines an input with its units and node reports.
    #[must_use]
    pub fn new(input: Input, placement: Placement) -> Self {
        Self { input, placement, shard: None }
    }

    /// Reads a file in YAML or JSON.
    ///
    /// # Errors
    /// The first field that is unknown, repeated or breaks a rule of the format.
    pub fn read(bytes: &[u8]) -> Result<Self, Refused> {
        input::read_all(bytes).map(|(input, placement)| Self::new(input, placement))
    }

    /// Runs the engine once.
    #[must_use]
    pub fn decide(&self) -> Report {
        run::decide_with(&self.input, &self.placement)
    }

    /// As [`crate::explain`].
    ///
    /// # Errors
    /// The file has no such cluster or Need.
    pub fn explain(&self, about: &str) -> Result<String, NotThere> {
        explain::explain_with(&self.input, &self.placement, about)
    }

    /// Writes the state as a file for [`Self::read`], and returns the data that the format cannot express.
    ///
    /// # Errors
    /// Writing to `to` fails.
    pub fn write(&self, to: &mut impl Write) -> io::Result<Beside> {
        self.input.write_with(Some(&self.placement), to)
    }
}
