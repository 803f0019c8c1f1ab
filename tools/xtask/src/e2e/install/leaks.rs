//! Searches everything that the installed programs log, store and serve for the installation's secrets.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use bigfleet_harness::http;

use super::super::world::name;
use super::{ADMIN, DASHBOARD_TOKEN, Installation, NAMESPACE, host, read_dashboard};

const CTL_COMMANDS: [&str; 11] = [
    "doctor",
    "status",
    "needs",
    "machines",
    "actions",
    "sessions",
    "cost",
    "explain --cluster=prod",
    "list-shard-reports",
    "list-providers",
    "coordinator-status",
];
const DASHBOARD_PAGES: [&str; 9] = [
    "config",
    "overview",
    "needs/query",
    "machines",
    "actions",
    "sessions",
    "shards",
    "providers",
    "coordinator",
];
const KINDS: &str = "events,upcomingnodes,capacityrequests,availablecapacities,configmaps,leases,nodes,pods";

/// A name for messages, and the content.
type Named = (String, String);

/// Fails if a private key or a token appears in any output.
pub(super) fn check(it: &mut Installation) -> Result<()> {
    let (secrets, outputs) = (secrets(it)?, outputs(it)?);
    // Without these, finding nothing would prove nothing.
    for (needed, text) in [("audit.jsonl", "Bootstrap"), ("Kubernetes objects", host::NODE)] {
        if !outputs.iter().any(|(name, output)| name.ends_with(needed) && output.contains(text)) {
            bail!("the outputs lack {needed} with {text:?}");
        }
    }
    for (secret_name, secret) in &secrets {
        let encodings = encodings(secret);
        if let Some((name, _)) = outputs.iter().find(|(_, text)| encodings.iter().any(|it| text.contains(it)))
        {
            bail!("{name} contains {secret_name}");
        }
    }
    println!("e2e-install: none of {} secrets is in {} outputs", secrets.len(), outputs.len());
    Ok(())
}

fn secrets(it: &Installation) -> Result<Vec<Named>> {
    let bootstrap = it.bootstrap_token.as_ref().and_then(|token| token.split_once('.'));
    let (_, bootstrap) = bootstrap.context("no host has joined")?;
    let mut secrets = vec![
        ("the bootstrap token".to_owned(), bootstrap.to_owned()),
        ("the dashboard's token".to_owned(), DASHBOARD_TOKEN.to_owned()),
    ];
    for path in [files(&it.folder.join("certs"))?, files(&it.folder.join("volumes"))?].concat() {
        if path.ends_with("token") || has_extension(&path, "key") {
            let (name, text) = read(&path)?;
            // The first line of a PEM body already holds key material.
            let line = text.lines().find(|line| !line.starts_with("-----"));
            secrets.push((name, line.context("a key or token file is empty")?.to_owned()));
        }
    }
    Ok(secrets)
}

fn outputs(it: &Installation) -> Result<Vec<Named>> {
    let mut outputs =
        vec![("Kubernetes objects".to_owned(), it.kubectl.run(&["get", KINDS, "-A", "-o", "json"])?)];
    for (job, address) in it.pods.targets() {
        outputs.push((format!("the metrics of {job}"), http::get(&address, "/metrics")?));
    }
    for command in CTL_COMMANDS {
        outputs.push((
            format!("`ctl {command}`"),
            it.bigfleet(&format!("ctl {ADMIN} --output=json {command}"))?,
        ));
    }
    for page in DASHBOARD_PAGES {
        outputs.push((format!("the dashboard's {page}"), read_dashboard(DASHBOARD_TOKEN, page)?.to_string()));
    }
    it.bigfleet(&format!("ctl {ADMIN} export export.json"))?;
    let mut paths = vec![it.folder.join("export.json")];
    paths.extend(entries(&it.folder)?.into_iter().filter(|path| has_extension(path, "log")));
    // The other volumes are the Secrets themselves.
    for claim in it.kubectl.list(&["pvc", "-n", NAMESPACE])? {
        paths.extend(files(&it.folder.join("volumes").join(name(&claim)))?);
    }
    for path in paths {
        outputs.push(read(&path)?);
    }
    Ok(outputs)
}

/// A secret as text, as Rust prints bytes, and inside a longer base64 text at each of the three possible offsets.
pub(in crate::e2e) fn encodings(secret: &str) -> Vec<String> {
    let mut all = vec![secret.to_owned(), format!("{:?}", secret.as_bytes()).replace(['[', ']'], "")];
    all.extend((0..3).map(|skip| {
        let rest = &secret.as_bytes()[skip..];
        BASE64.encode(&rest[..rest.len() / 3 * 3])
    }));
    all
}

fn has_extension(path: &Path, extension: &str) -> bool {
    path.extension().is_some_and(|found| found == extension)
}

fn read(path: &Path) -> Result<Named> {
    let name = path.display().to_string();
    let bytes = std::fs::read(path).with_context(|| format!("reading {name}"))?;
    Ok((name, String::from_utf8_lossy_owned(bytes)))
}

fn entries(folder: &Path) -> Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(folder).with_context(|| format!("listing {}", folder.display()))?;
    entries.map(|entry| Ok(entry?.path())).collect()
}

/// The regular files below a folder.
pub(in crate::e2e) fn files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for path in entries(folder)? {
        if path.is_dir() {
            found.extend(files(&path)?);
        } else if path.is_file() {
            found.push(path);
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_found_in_an_encoded_blob_at_any_offset() {
        let secret = "0123456789abcdef";
        let is_found = |text: String| encodings(secret).iter().any(|it| text.contains(it));
        for prefix in ["", "a", "ab", "abc"] {
            let blob = format!("{prefix}{secret} and more");
            assert!(is_found(BASE64.encode(&blob)) && is_found(format!("{:?}", blob.as_bytes())), "{prefix}");
        }
        assert!(!is_found(BASE64.encode("0123456789 and more")));
    }
}
