//! Protocol tests: golden vectors, schema compatibility with the public and committed schemas, and validation
//! of anything that a peer may send.
#![allow(clippy::unwrap_used, reason = "helpers of tests, too, may fail a test")]

mod golden;
mod schema;
mod validate;
