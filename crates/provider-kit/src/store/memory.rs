//! A store that keeps nothing: for tests, demos and back ends that can describe their whole state.

use super::{Error, Store};
use crate::table::Change;

/// Keeps nothing; a restart begins with what the back end describes.
#[derive(Debug, Clone, Copy, Default)]
pub struct MemStore;

impl Store for MemStore {
    fn load(&mut self) -> Result<Vec<Change>, Error> {
        Ok(Vec::new())
    }

    fn append(&mut self, _changes: &[Change]) -> Result<(), Error> {
        Ok(())
    }
}
