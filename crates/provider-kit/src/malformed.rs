//! The error for a malformed request, and the checks that both request validation and fencing apply.

use bigfleet_types::IdError;

/// What is wrong with a request. The text begins with the field.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The machine id cannot be one.
    #[error("{field} {source}")]
    Id {
        /// The field.
        field: &'static str,
        /// What is wrong.
        source: IdError,
    },
    /// A text that must be there is not, or is too long.
    #[error("{field} has {len} bytes, must have {range}")]
    Length {
        /// The field.
        field: &'static str,
        /// Its length.
        len: usize,
        /// What would be right.
        range: &'static str,
    },
    /// A number is below zero.
    #[error("{field} is {value}, must not be negative")]
    Negative {
        /// The field.
        field: &'static str,
        /// Its value.
        value: i64,
    },
    /// A state that is none.
    #[error("states[{index}] is {value}, which is not a valid machine state")]
    State {
        /// The position in the list.
        index: usize,
        /// The number given.
        value: i32,
    },
}

/// Checks a token that there is no mark to compare with: the first one of a shard for a machine.
///
/// # Errors
/// A negative number.
pub(crate) fn first_token(epoch: i64, sequence: i64) -> Result<(), Malformed> {
    not_negative("shard_epoch", epoch)?;
    not_negative("sequence_number", sequence)
}

pub(crate) fn not_negative(field: &'static str, value: i64) -> Result<(), Malformed> {
    if value < 0 { Err(Malformed::Negative { field, value }) } else { Ok(()) }
}
