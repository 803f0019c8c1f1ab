//! Reads files of the repository by their path from its root.

use std::path::{Path, PathBuf};

pub(super) fn path(relative: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(relative)
}

pub(super) fn read(relative: &str) -> String {
    std::fs::read_to_string(path(relative)).unwrap_or_else(|error| panic!("cannot read {relative}: {error}"))
}

/// The Rust files at or below `relative`, sorted by path, without their unit tests and comment lines.
pub(super) fn sources(relative: &str) -> Vec<(String, String)> {
    if path(relative).is_file() {
        if !relative.ends_with(".rs") || relative.ends_with("/tests.rs") {
            return Vec::new();
        }
        let text = read(relative);
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        let lines: Vec<&str> = code.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
        return vec![(relative.to_owned(), lines.join("\n"))];
    }
    let entries =
        std::fs::read_dir(path(relative)).unwrap_or_else(|error| panic!("cannot list {relative}: {error}"));
    let mut names: Vec<String> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names.iter().flat_map(|name| sources(&format!("{relative}/{name}"))).collect()
}
