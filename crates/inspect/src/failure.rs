//! Messages for failed calls.

use std::error::Error as _;

use bigfleet_net::describe::{self, CHECK_PORT};
use tonic::{Code, Status};

/// Why a call failed and, unless the server itself refused it, what to check.
#[must_use]
pub fn plain(status: &Status) -> String {
    let cause = describe::status(status);
    if describe::is_broken_connection(status) {
        format!("{cause}; {CHECK_PORT}, and see its log")
    } else if status.source().is_some() {
        format!("cannot reach it: {cause}; check that it is running and that the address is right")
    } else if status.code() == Code::Unimplemented {
        format!("it does not offer this service; {CHECK_PORT}")
    } else {
        cause
    }
}
