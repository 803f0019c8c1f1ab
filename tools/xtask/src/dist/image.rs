//! An OCI image archive with one executable. It needs no container engine to build or to try.

use std::io::Write as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value, json};

use super::sha256;
use crate::workspace;

/// The same as in the Dockerfile and the charts.
const USER: &str = "65532:65532";

/// The archive, with `tag` as the image's reference name. The first of its `files` is the entrypoint.
pub(super) fn archive(files: &[(String, Vec<u8>)], architecture: &str, tag: &str) -> Result<Vec<u8>> {
    let (layer, (entrypoint, _)) =
        (tar_of(files, 0o555)?, files.first().context("an image needs an executable")?);
    let config = json!({
        "architecture": architecture,
        "os": "linux",
        "config": {
            "User": USER,
            "Entrypoint": [format!("/{entrypoint}")],
            "Labels": {"org.opencontainers.image.version": tag, "org.opencontainers.image.licenses": "Apache-2.0"},
        },
        "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{}", sha256(&layer))]},
    });
    let mut compressed = GzEncoder::new(Vec::new(), Compression::default());
    compressed.write_all(&layer)?;

    let mut files = vec![("oci-layout".to_owned(), br#"{"imageLayoutVersion":"1.0.0"}"#.to_vec())];
    let mut add_blob = |kind: &str, bytes: Vec<u8>| -> Value {
        let (digest, size) = (sha256(&bytes), bytes.len());
        files.push((format!("blobs/sha256/{digest}"), bytes));
        json!({"mediaType": format!("application/vnd.oci.image.{kind}"), "digest": format!("sha256:{digest}"), "size": size})
    };
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": add_blob("config.v1+json", serde_json::to_vec(&config)?),
        "layers": [add_blob("layer.v1.tar+gzip", compressed.finish()?)],
    });
    let mut entry = add_blob("manifest.v1+json", serde_json::to_vec(&manifest)?);
    entry["platform"] = json!({"architecture": architecture, "os": "linux"});
    entry["annotations"] = json!({"org.opencontainers.image.ref.name": tag});
    files.push((
        "index.json".to_owned(),
        serde_json::to_vec(&json!({"schemaVersion": 2, "manifests": [entry]}))?,
    ));
    tar_of(&files, 0o644)
}

/// Runs the entrypoint of an image archive with `--help`, as the image's user, with no files but the image's and no network.
pub(super) fn try_out(archive: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (layout, root) = (folder.path().join("layout"), folder.path().join("root"));
    tar::Archive::new(std::fs::File::open(archive)?).unpack(&layout)?;
    let blob = |of: &Value| {
        std::fs::read(layout.join("blobs").join(of["digest"].as_str().unwrap_or_default().replace(':', "/")))
    };
    let index: Value = serde_json::from_slice(&std::fs::read(layout.join("index.json"))?)?;
    let manifest: Value = serde_json::from_slice(&blob(&index["manifests"][0])?)?;
    let config: Value = serde_json::from_slice(&blob(&manifest["config"])?)?;
    tar::Archive::new(flate2::read::GzDecoder::new(&blob(&manifest["layers"][0])?[..])).unpack(&root)?;
    let (user, group) = config["config"]["User"]
        .as_str()
        .and_then(|user| user.split_once(':'))
        .context("the image has no user")?;
    let entrypoint = config["config"]["Entrypoint"][0].as_str().context("the image has no entrypoint")?;
    let mut command = Command::new("bwrap");
    command
        .args(["--unshare-all", "--clearenv", "--uid", user, "--gid", group, "--ro-bind"])
        .arg(&root)
        .args(["/", entrypoint, "--help"]);
    workspace::output(&mut command)
        .with_context(|| format!("{} does not run; --check needs bubblewrap", archive.display()))?;
    println!("{} runs", archive.display());
    Ok(())
}

/// A file's header. Files belong to root and have mtime 0, so that an archive is reproducible.
pub(super) fn header(bytes: &[u8], mode: u32) -> Result<tar::Header> {
    let mut header = tar::Header::new_ustar();
    header.set_size(u64::try_from(bytes.len())?);
    header.set_mode(mode);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(0);
    Ok(header)
}

pub(super) fn tar_of(files: &[(String, Vec<u8>)], mode: u32) -> Result<Vec<u8>> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, bytes) in files {
        archive.append_data(&mut header(bytes, mode)?, path, bytes.as_slice())?;
    }
    Ok(archive.into_inner()?)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::io::Read;

    use super::*;

    fn files(archive: impl Read) -> BTreeMap<String, Vec<u8>> {
        let read = |entry: std::io::Result<tar::Entry<'_, _>>| {
            let (mut entry, mut bytes) = (entry.unwrap(), Vec::new());
            entry.read_to_end(&mut bytes).unwrap();
            (entry.path().unwrap().display().to_string(), bytes)
        };
        tar::Archive::new(archive).entries().unwrap().map(read).collect()
    }

    #[test]
    fn the_digests_lead_from_the_index_to_the_executable() {
        let content = [("bigfleet".to_owned(), b"program".to_vec())];
        let bytes = archive(&content, "arm64", "v1").unwrap();
        assert_eq!(bytes, archive(&content, "arm64", "v1").unwrap());
        let all = files(bytes.as_slice());
        let blob = |descriptor: &Value| {
            let bytes = &all[&format!("blobs/{}", descriptor["digest"].as_str().unwrap().replace(':', "/"))];
            assert_eq!(descriptor["digest"], format!("sha256:{}", sha256(bytes)));
            assert_eq!(descriptor["size"], bytes.len());
            bytes.as_slice()
        };
        let json = |bytes: &[u8]| serde_json::from_slice::<Value>(bytes).unwrap();
        let manifest = json(blob(&json(&all["index.json"])["manifests"][0]));
        assert_eq!(json(blob(&manifest["config"]))["config"]["User"], "65532:65532");
        let layer = files(flate2::read::GzDecoder::new(blob(&manifest["layers"][0])));
        assert_eq!(layer, [("bigfleet".to_owned(), b"program".to_vec())].into());
    }
}
