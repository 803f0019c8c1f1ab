use std::assert_matches;

use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use parking_lot::RwLock;
use tempfile::TempDir;

use super::database::Change;
use super::*;
use crate::machine::{MachineError, Position, StateMachine};
use crate::wire::{Types, pb};

#[derive(Default)]
struct Stateless;

impl StateMachine for Stateless {
    type Output = ();

    fn apply(&mut self, _: Position, _: &[u8]) -> Result<(), MachineError> {
        Ok(())
    }

    fn snapshot(&self) -> Vec<u8> {
        Vec::new()
    }

    fn restore(_: &[u8]) -> Result<Self, MachineError> {
        Ok(Self)
    }
}

fn open(dir: &Path) -> Result<Store, StartError> {
    Store::open(dir, "node-0", Arc::new(RwLock::new(Stateless)), &Arc::default())
}

struct InTempDir;

impl StoreBuilder<Types, Log, State, TempDir> for InTempDir {
    async fn build(&self) -> Result<(TempDir, Log, State), StorageError<Types>> {
        let dir = tempfile::tempdir().unwrap();
        let store = open(dir.path()).unwrap();
        Ok((dir, store.log, store.state))
    }
}

// The suite sleeps between steps; paused time skips that.
#[tokio::test(start_paused = true)]
async fn the_store_passes_openrafts_storage_suite() {
    Box::pin(Suite::test_all(InTempDir)).await.unwrap();
}

#[test]
fn a_store_of_a_newer_format_is_refused_and_left_unchanged() {
    let dir = tempfile::tempdir().unwrap();
    open(dir.path()).unwrap().log.close();
    let path = dir.path().join(DATABASE);
    let newer = pb::Identity { format: files::FORMAT + 1, node_id: 1, name: "node-0".into() };
    database::commit(&database::open(&path).unwrap(), &[Change::Identity(newer)]).unwrap();
    let before = std::fs::read(&path).unwrap();

    let error = open(dir.path()).err().unwrap();

    assert_matches!(error, StartError::NewerFormat { found: 2, supported: 1, .. }, "{error}");
    assert!(std::fs::read(&path).unwrap() == before);
}
