//! The error for a malformed request, and the checks that both request validation and fencing apply.

use bigfleet_types::IdError;

/// Why a request is invalid. The message begins with the field name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The machine id is invalid.
    #[error("{field} {source}")]
    Id {
        /// The field.
        field: &'static str,
        /// What is wrong.
        source: IdError,
    },
    /// A field is empty or too long.
    #[error("{field} has {len} bytes, must have {range}")]
    Length {
        /// The field.
        field: &'static str,
        /// Its length in bytes.
        len: usize,
        /// The valid range.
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
    /// A value is not a machine state.
    #[error("states[{index}] is {value}, which is not a valid machine state")]
    State {
        /// The position in the list.
        index: usize,
        /// The number given.
        value: i32,
    },
}

/// Validates a shard's first fencing token for a machine, for which no mark exists yet.
///
/// # Errors
/// The epoch or the sequence number is negative.
pub(crate) fn first_token(epoch: i64, sequence: i64) -> Result<(), Malformed> {
    not_negative("shard_epoch", epoch)?;
    not_negative("sequence_number", sequence)
}

pub(crate) fn not_negative(field: &'static str, value: i64) -> Result<(), Malformed> {
    if value < 0 { Err(Malformed::Negative { field, value }) } else { Ok(()) }
}
