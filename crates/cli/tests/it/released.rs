//! Backward compatibility with the releases: their stored data and their interfaces.

mod interfaces;
mod pools_0_3;
mod shard_0_2;
mod stored;

use std::path::{Path, PathBuf};

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/released-83f6eb6").join(name)
}

/// A file of release 0.2.0.
fn fixture_0_2(name: &str) -> PathBuf {
    fixture("../released-d45e4b1").join(name)
}

/// A file of release 0.3.0.
fn fixture_0_3(name: &str) -> PathBuf {
    fixture("../released-8cf8c12").join(name)
}

fn read(name: &str) -> String {
    std::fs::read_to_string(fixture(name)).unwrap()
}

/// A temporary copy of the fixtures, for programs that write.
fn copy() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let status = std::process::Command::new("cp").arg("-R").arg(fixture(".")).arg(folder.path()).status();
    assert!(status.unwrap().success());
    folder
}
