//! A failed call in words.

use std::error::Error;

use tonic::Status;

/// The message of a status, without tonic's dump of its fields.
#[must_use]
pub fn plain(status: &Status) -> String {
    let root = std::iter::successors(status.source(), |error| (*error).source()).last();
    match root {
        Some(cause) => {
            format!("cannot reach it: {cause}; check that it is running and that the address is right")
        }
        None if status.message().is_empty() => status.code().description().to_lowercase(),
        None => status.message().to_owned(),
    }
}
