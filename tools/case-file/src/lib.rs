//! Case files: Kubernetes objects below a header of comments, which lists the machines, the steps and the expected
//! outcome. `docs/reference/case-file.md` describes the header.
//!
//! Only BigFleet's own tests use this crate, so its items are hidden and may change in any release.

#![doc(hidden)]

mod class;
mod figure;
mod header;

pub use class::Class;
pub use figure::{Count, Expectation, Figure};
pub use header::{Header, KUBELET, Step};
