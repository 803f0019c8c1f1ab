//! The reader that the file formats share, re-exported from `bigfleet-input`.

pub use bigfleet_input::{Ids, Node, Object, Refused, shown};
