//! `bigfleet provider new`: generates the crate of a new provider.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::{Arg, ArgMatches, Command};

use crate::console::print;
use crate::outcome::{Failure, Outcome};

/// The path and template of each generated file. `{{name}}`, `{{metrics}}` and `{{kit}}` are substituted.
const FILES: [(&str, &str); 5] = [
    ("Cargo.toml", include_str!("template/Cargo.toml.txt")),
    ("src/main.rs", include_str!("template/main.rs.txt")),
    ("src/cloud.rs", include_str!("template/cloud.rs.txt")),
    ("README.md", include_str!("template/README.md.txt")),
    (".gitignore", "/target\n"),
];
/// The kit's manifest, relative to a checkout.
const KIT: &str = "crates/provider-kit/Cargo.toml";
/// The files of a workspace with the kit and its dependencies, by path. Empty if the executable was installed
/// from a registry.
const KIT_SOURCES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/kit_sources.rs"));
/// The directory in the new crate to which [`KIT_SOURCES`] are written.
const VENDORED: &str = "bigfleet";

pub(super) fn command() -> Command {
    Command::new("new")
        .about("Generate a Rust crate for a new provider, with a stub for each backend operation")
        .arg(Arg::new("name").required(true).help("Name of the provider: lower-case letters, digits and dashes"))
        .arg(Arg::new("dir").required(true).help("Directory to create the crate in; it must be empty or not exist"))
        .arg(
            Arg::new("kit")
                .long("kit")
                .value_name("DIR")
                .help("BigFleet checkout whose provider kit the crate uses; by default one is searched for above the current and the new directory. If there is none, the kit is copied into the crate"),
        )
}

pub(super) fn run(matches: &ArgMatches) -> Outcome {
    let text = |name| matches.get_one::<String>(name).map_or("", String::as_str);
    let (name, dir) = (text("name"), Path::new(text("dir")));
    let is_valid = name.starts_with(|c: char| c.is_ascii_lowercase())
        && !name.ends_with('-')
        && name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-');
    if !is_valid {
        return Err(Failure::Usage(format!(
            "NAME {name:?}: must start with a lower-case letter, contain only lower-case letters, digits and dashes, and not end with a dash"
        )));
    }
    let kit = kit(matches.get_one::<String>("kit").map(Path::new), dir)?;
    if dir.exists()
        && std::fs::read_dir(dir)
            .with_context(|| format!("DIR {}: cannot be listed", dir.display()))?
            .next()
            .is_some()
    {
        return Err(Failure::Usage(format!("DIR {}: is not empty; nothing was written", dir.display())));
    }
    let write = |path: &Path, content: &[u8]| {
        let created = path.parent().map_or(Ok(()), std::fs::create_dir_all);
        created
            .and_then(|()| std::fs::write(path, content))
            .with_context(|| format!("cannot write {}", path.display()))
    };
    let source = match kit {
        Some(kit) => {
            format!("path = {}", serde_json::json!(kit.join("crates/provider-kit").to_string_lossy()))
        }
        None if KIT_SOURCES.is_empty() => format!("version = \"{}\"", env!("CARGO_PKG_VERSION")),
        None => {
            for (path, content) in KIT_SOURCES {
                // The lock file goes to the new crate, which then builds with the versions that were tested.
                let folder = if *path == "Cargo.lock" { dir.to_owned() } else { dir.join(VENDORED) };
                write(&folder.join(path), content)?;
            }
            format!("path = \"{VENDORED}/crates/provider-kit\"")
        }
    };
    for (path, content) in FILES {
        let content = content.replace("{{name}}", name).replace("{{metrics}}", &name.replace('-', "_"));
        write(&dir.join(path), content.replace("{{kit}}", &source).as_bytes())?;
    }
    print(&format!(
        "wrote {0}; next:\n  cd {0}\n  cargo run -- --use-fake-backend --addr 127.0.0.1:9000\n\
         then fill in src/cloud.rs from top to bottom\n",
        dir.display()
    ))
}

/// The checkout whose kit the new crate builds on, as an absolute path, if there is one.
fn kit(asked: Option<&Path>, dir: &Path) -> Result<Option<PathBuf>, Failure> {
    if let Some(asked) = asked {
        if !asked.join(KIT).is_file() {
            return Err(Failure::Usage(format!(
                "--kit {}: is not a BigFleet checkout: it has no {KIT}",
                asked.display()
            )));
        }
        return Ok(Some(asked.canonicalize()?));
    }
    let here = std::env::current_dir().context("cannot determine the current directory")?;
    let starts = [here.clone(), here.join(dir)];
    let found = starts.iter().flat_map(|start| start.ancestors()).find(|folder| folder.join(KIT).is_file());
    Ok(found.map(Path::to_owned))
}
