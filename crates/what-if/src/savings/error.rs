//! The error of a report.

/// Why there is no report.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The input lacks nodes, pods or prices. The text says what to add.
    #[error("{0}")]
    Incomplete(String),
    /// The simulation failed.
    #[error(transparent)]
    Simulation(#[from] crate::Error),
}
