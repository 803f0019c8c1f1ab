//! `cargo xtask charts`: packs the dependencies of each Helm chart into its `charts` folder.
//!
//! The archives are committed, so that `helm install` works in a fresh checkout. Symbolic links would not need this step,
//! but a checkout without support for them turns them into text files.

use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::Value;

use super::image::tar_of;
use crate::workspace;

/// A chart's folder, and the content of its `Chart.yaml`.
type Chart<'a> = (&'a Path, Value);

/// Writes the archives that are missing or out of date.
pub(crate) fn run() -> Result<()> {
    let root = workspace::root();
    for (path, tar) in outdated(&root, &workspace::files(&root)?)? {
        let mut compressed = GzEncoder::new(Vec::new(), Compression::best());
        compressed.write_all(&tar)?;
        std::fs::create_dir_all(root.join(&path).with_file_name(""))?;
        std::fs::write(root.join(&path), compressed.finish()?)
            .with_context(|| format!("cannot write {}", path.display()))?;
        println!("wrote {}", path.display());
    }
    Ok(())
}

/// Returns one line for each archive that is missing or out of date.
pub(crate) fn check() -> Result<Vec<String>> {
    let root = workspace::root();
    let outdated = outdated(&root, &workspace::files(&root)?)?;
    let line =
        |(path, _): &(PathBuf, _)| format!("{} is out of date; run `cargo xtask charts`", path.display());
    Ok(outdated.iter().map(line).collect())
}

/// The path and the uncompressed content of each archive that differs from its sources.
fn outdated<'a>(root: &Path, files: &'a [PathBuf]) -> Result<Vec<(PathBuf, Vec<u8>)>> {
    let read = |file: &'a PathBuf| -> Result<Chart<'a>> {
        let chart = serde_saphyr::from_str(&std::fs::read_to_string(root.join(file))?)
            .with_context(|| format!("cannot read {}", file.display()))?;
        Ok((file.parent().unwrap_or(file), chart))
    };
    let charts =
        files.iter().filter(|file| file.ends_with("Chart.yaml")).map(read).collect::<Result<Vec<_>>>()?;
    let mut found = Vec::new();
    for (folder, chart) in &charts {
        let dependencies = chart["dependencies"].as_array().into_iter().flatten();
        for name in dependencies.filter_map(|dependency| dependency["name"].as_str()) {
            let path = folder.join("charts").join(format!("{name}.tgz"));
            let source = charts.iter().find(|(_, chart)| chart["name"] == name);
            let (source, _) = source
                .with_context(|| format!("there is no chart {name}, which {} needs", folder.display()))?;
            let tar = pack(root, files, source, name)?;
            if unpack(&root.join(&path)).ok().as_ref() != Some(&tar) {
                found.push((path, tar));
            }
        }
    }
    Ok(found)
}

/// Leaves out the chart's own dependencies: the parent's copy of the library serves all subcharts.
fn pack(root: &Path, files: &[PathBuf], chart: &Path, name: &str) -> Result<Vec<u8>> {
    let own = files.iter().filter(|file| file.starts_with(chart) && !file.starts_with(chart.join("charts")));
    let read = |file: &PathBuf| {
        Ok((format!("{name}/{}", file.strip_prefix(chart)?.display()), std::fs::read(root.join(file))?))
    };
    tar_of(&own.map(read).collect::<Result<Vec<_>>>()?, 0o644)
}

fn unpack(path: &Path) -> std::io::Result<Vec<u8>> {
    let mut tar = Vec::new();
    GzDecoder::new(std::fs::File::open(path)?).read_to_end(&mut tar)?;
    Ok(tar)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_of_the_library_outdates_the_archive_of_every_chart() {
        let root = workspace::root();
        let mut files = workspace::files(&root).unwrap();
        files.retain(|file| !file.ends_with("bigfleet-common/templates/_pod.tpl"));
        let found = outdated(&root, &files).unwrap();
        assert_eq!(found.len(), 7);
        assert!(found.iter().all(|(path, _)| path.ends_with("charts/bigfleet-common.tgz")));
    }
}
