//! A container registry on the bridge that serves one image, and only with a password.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;

use anyhow::Result;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::dist::sha256;

/// The hosts' containerd is configured to use plain HTTP for this address.
pub(super) const ADDRESS: &str = "10.99.0.1:5000";
pub(super) const USER: &str = "a";
pub(super) const PASSWORD: &str = "password-of-cluster-a";
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";

/// Serves the busybox in `folder` under any name, until the process ends.
pub(super) fn start(folder: &Path) -> Result<()> {
    let layer = std::fs::read(folder.join("layer.tar"))?;
    let mut config: Value = serde_json::from_slice(&std::fs::read(folder.join("config.json"))?)?;
    // This makes it another image than the one that every host has.
    config["author"] = "cluster a".into();
    let config = config.to_string().into_bytes();
    let entry = |kind: &str, blob: &[u8]| json!({"mediaType": format!("application/vnd.oci.image.{kind}"), "size": blob.len(), "digest": digest(blob)});
    let manifest = json!({"schemaVersion": 2, "mediaType": MANIFEST,
        "config": entry("config.v1+json", &config), "layers": [entry("layer.v1.tar", &layer)]});
    let blobs = [manifest.to_string().into_bytes(), config, layer].map(|blob| (digest(&blob), blob));
    let listener = TcpListener::bind(ADDRESS)?;
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            // containerd reports a broken download itself.
            let _ = answer(&stream, &blobs);
        }
    });
    Ok(())
}

fn digest(blob: &[u8]) -> String {
    format!("sha256:{}", sha256(blob))
}

/// Answers with the blob whose digest the path holds, or else with the first: the manifest.
fn answer(mut stream: &TcpStream, blobs: &[(String, Vec<u8>); 3]) -> std::io::Result<()> {
    let lines = BufReader::new(stream).lines().map_while(Result::ok);
    let head = Vec::from_iter(lines.take_while(|line| !line.is_empty())).join("\n");
    let (status, body) = if head.contains(&STANDARD.encode(format!("{USER}:{PASSWORD}"))) {
        ("200 OK", &blobs.iter().find(|(digest, _)| head.contains(digest)).unwrap_or(&blobs[0]).1[..])
    } else {
        ("401 Unauthorized", &[][..])
    };
    write!(
        stream,
        "HTTP/1.1 {status}\r\nConnection: close\r\nWWW-Authenticate: Basic realm=\"lab\"\r\n\
         Content-Type: {MANIFEST}\r\nContent-Length: {}\r\n\r\n",
        body.len()
    )?;
    if head.starts_with("GET") { stream.write_all(body) } else { Ok(()) }
}
