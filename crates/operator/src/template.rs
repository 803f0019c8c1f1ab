//! Bootstrap templates: a subset of Go's `text/template`, parsed once and evaluated without I/O.
//!
//! * [`Template`]: parse or load, then render a [`Value`] with bounded work and bounded output.
//! * [`bootstrap`]: turns a bootstrap request into template data and renders the blob.
//!
//! The subset: field chains, `if`/`else if`/`else`, `with`, `range` with up to two variables, variable
//! declarations, pipelines, parentheses, comments, `{{-` and `-}}`, and the functions in `docs/joining.md`. A
//! field that does not exist is an error, never an empty string.

pub mod bootstrap;
mod eval;
mod func;
mod lex;
mod parse;
mod printf;
mod untrusted;
mod value;

use std::fmt;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use bigfleet_input::Limits;

pub use crate::node_taints::NodeTaints;
pub use value::Value;

/// The largest text that a template may produce, in bytes.
pub const OUTPUT_BYTES: usize = 256 * 1024;
/// The largest template file, in bytes.
pub(crate) const SOURCE_BYTES: usize = 1024 * 1024;
/// The step limit for one rendering. Each node costs one step, plus one for every 64 bytes that a function
/// touches.
pub const STEPS: u32 = 1_000_000;

/// A position in the template source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The line, counted from 1.
    pub line: u32,
    /// The column in characters, counted from 1.
    pub column: u32,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}", self.line, self.column)
    }
}

/// A syntax error in a template.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{at}: {problem}")]
pub struct ParseError {
    /// The position of the error.
    pub at: Position,
    /// What is wrong there.
    pub problem: String,
}

/// Why rendering failed. Partial output is discarded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RenderError {
    /// An expression could not be evaluated.
    #[error("{at}: {problem}")]
    Failed {
        /// The position of the expression.
        at: Position,
        /// The cause.
        problem: String,
    },
    /// The output exceeds `OUTPUT_BYTES`.
    #[error("{at}: the output is larger than {OUTPUT_BYTES} bytes")]
    TooLarge {
        /// Where the limit was exceeded.
        at: Position,
    },
    /// Rendering exceeded the limit of `STEPS`.
    #[error("{at}: gave up after {STEPS} steps; loop over fewer items")]
    TooLong {
        /// Where the limit was exceeded.
        at: Position,
    },
}

/// Why a template file cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// It cannot be read.
    #[error("cannot read the bootstrap template {}: {source}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The I/O error.
        source: std::io::Error,
    },
    /// It is empty, too large or not text.
    #[error("the bootstrap template {} cannot be used: {problem}", path.display())]
    Content {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        problem: String,
    },
    /// It has a syntax error.
    #[error("the bootstrap template {} is wrong: {source}", path.display())]
    Parse {
        /// The file.
        path: PathBuf,
        /// The syntax error.
        source: ParseError,
    },
}

/// A parsed template.
#[derive(Debug, Clone)]
pub struct Template {
    nodes: Vec<parse::Node>,
    source: String,
}

impl Template {
    /// Parses `source`. Unknown functions, variables and keywords are detected here, and unknown fields when
    /// rendering.
    ///
    /// # Errors
    /// Returns the first error, with its position.
    pub fn parse(source: &str) -> Result<Self, ParseError> {
        Ok(Self { nodes: parse::parse(lex::lex(source)?)?, source: source.to_owned() })
    }

    /// The text that was parsed.
    #[must_use]
    pub fn source(&self) -> &str {
        &self.source
    }

    /// Reads and parses a file of at most [`SOURCE_BYTES`]. A byte-order mark is removed, and a script or cloud-config
    /// gets Unix line ends.
    ///
    /// # Errors
    /// When the file cannot be read, is empty or has a syntax error; the message names the file.
    pub fn load(path: &Path) -> Result<Self, LoadError> {
        let content = |problem: String| LoadError::Content { path: path.to_owned(), problem };
        let mut text =
            bigfleet_input::read_text(path, Limits::of_bytes(SOURCE_BYTES)).map_err(|source| match source
                .kind()
            {
                ErrorKind::FileTooLarge => {
                    content(format!("it is too large; at most {SOURCE_BYTES} bytes are read"))
                }
                ErrorKind::InvalidData => content(source.to_string()),
                _ => LoadError::Read { path: path.to_owned(), source },
            })?;
        if text.trim().is_empty() {
            return Err(content(
                "it is empty; write the script or cloud-config that joins a machine".to_owned(),
            ));
        }
        // With CRLF, the machine would look for the interpreter "/bin/sh\r".
        if (text.starts_with("#!") || text.starts_with("#cloud-config")) && text.contains("\r\n") {
            tracing::warn!(path = %path.display(), "the bootstrap template has Windows line ends (CRLF); they are converted to LF");
            text = text.replace("\r\n", "\n");
        }
        Self::parse(&text).map_err(|source| LoadError::Parse { path: path.to_owned(), source })
    }

    /// Renders with `data` as `.` and `$`, in at most [`STEPS`] steps and [`OUTPUT_BYTES`] of output.
    ///
    /// # Errors
    /// Fails if an expression cannot be evaluated or a limit is exceeded.
    pub fn render(&self, data: &Value) -> Result<String, RenderError> {
        eval::render(&self.nodes, data, untrusted::Untrusted::default())
    }
}
