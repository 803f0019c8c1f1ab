//! Predictions and savings reports through the public API.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking, also in its helper functions")]

mod changes;
mod manifests;
mod migration;
mod pools;
mod savings;
mod savings_limits;
mod savings_review;
