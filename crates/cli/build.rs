//! Embeds the sources of the provider kit, so that `bigfleet provider new` needs no checkout.

use std::fmt::Write as _;
use std::io;
use std::path::{Path, PathBuf};

/// The kit, and the workspace crates that it depends on.
const CRATES: [&str; 5] = ["provider-kit", "input", "net", "proto", "types"];
/// The parts of a crate that are needed to build its library.
const PARTS: [&str; 4] = ["Cargo.toml", "build.rs", "proto", "src"];

fn main() -> io::Result<()> {
    let root = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default()).join("../..");
    let mut files = Vec::new();
    // A packaged crate has no sibling crates. The kit is then available from the same registry.
    if root.join("crates/provider-kit/Cargo.toml").is_file() {
        let parts = CRATES.iter().flat_map(|name| PARTS.map(|part| format!("crates/{name}/{part}")));
        for part in parts.chain(["Cargo.toml", "Cargo.lock", "LICENSE"].map(String::from)) {
            if root.join(&part).exists() {
                println!("cargo:rerun-if-changed=../../{part}");
                collect(&root, part, &mut files)?;
            }
        }
    }
    println!("cargo:rerun-if-changed=build.rs");
    files.sort();
    let mut list = String::from("&[\n");
    for file in files {
        let path = format!("concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/../../\", {file:?})");
        writeln!(list, "    ({file:?}, include_bytes!({path})),").map_err(io::Error::other)?;
    }
    let out = PathBuf::from(std::env::var_os("OUT_DIR").unwrap_or_default());
    std::fs::write(out.join("kit_sources.rs"), list + "]\n")
}

fn collect(root: &Path, path: String, files: &mut Vec<String>) -> io::Result<()> {
    if !root.join(&path).is_dir() {
        files.push(path);
        return Ok(());
    }
    std::fs::read_dir(root.join(&path))?.try_for_each(|entry| {
        collect(root, format!("{path}/{}", entry?.file_name().to_string_lossy()), files)
    })
}
