//! Checks that ids are unique.

use std::collections::HashSet;

use crate::error::{Refused, shown};

/// A set of ids that refuses empty and repeated ones.
#[derive(Debug, Default)]
pub struct Ids(HashSet<String>);

impl Ids {
    /// Adds an id.
    ///
    /// # Errors
    /// The id is empty or was added before.
    pub fn take(&mut self, id: &str) -> Result<(), Refused> {
        if id.is_empty() {
            return Err(Refused::here("must not be empty"));
        }
        if !self.0.insert(id.to_owned()) {
            return Err(Refused::here(format_args!("{} is there already; ids must be unique", shown(id))));
        }
        Ok(())
    }
}
