//! An SPDX 2.3 document of the crates that the executable is built from.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use cargo_metadata::{DependencyKind, Metadata, Package};
use serde_json::{Value, json};

/// The document for the executable with this SHA-256. `created` is an RFC 3339 time in UTC.
pub(super) fn document(metadata: &Metadata, digest: &str, created: &str) -> Result<Vec<u8>> {
    let nodes = &metadata.resolve.as_ref().context("cargo metadata resolved nothing")?.nodes;
    let nodes: BTreeMap<_, _> = nodes.iter().map(|node| (&node.id, node)).collect();
    let root = metadata.packages.iter().find(|package| package.name.as_str() == "bigfleet");
    let root = root.context("the workspace has no package bigfleet")?;
    let relation = |from: &str, kind: &str, to: &str| json!({"spdxElementId": from, "relationshipType": kind, "relatedSpdxElement": to});
    let mut relations = vec![
        relation("SPDXRef-DOCUMENT", "DESCRIBES", &id(root)),
        relation(&id(root), "STATIC_LINK", "SPDXRef-glibc"),
    ];
    let (mut found, mut queue) = (BTreeSet::from([&root.id]), vec![&root.id]);
    while let Some(next) = queue.pop() {
        for dependency in nodes.get(next).into_iter().flat_map(|node| &node.deps) {
            if dependency.dep_kinds.iter().any(|info| info.kind == DependencyKind::Normal) {
                relations.push(relation(&id(&metadata[next]), "DEPENDS_ON", &id(&metadata[&dependency.pkg])));
                if found.insert(&dependency.pkg) {
                    queue.push(&dependency.pkg);
                }
            }
        }
    }
    let mut packages: Vec<Value> = found.into_iter().map(|package| entry(&metadata[package])).collect();
    packages.push(json!({
        "SPDXID": "SPDXRef-glibc", "name": "glibc", "downloadLocation": "NOASSERTION", "filesAnalyzed": false,
        "licenseDeclared": "LGPL-2.1-or-later",
    }));
    let document = json!({
        "spdxVersion": "SPDX-2.3",
        "dataLicense": "CC0-1.0",
        "SPDXID": "SPDXRef-DOCUMENT",
        "name": format!("bigfleet-{}", root.version),
        "documentNamespace": format!("urn:bigfleet:sha256:{digest}"),
        "creationInfo": {"created": created, "creators": [format!("Tool: bigfleet-xtask-{}", root.version)]},
        "packages": packages,
        "relationships": relations,
    });
    Ok(serde_json::to_vec_pretty(&document)?)
}

fn id(package: &Package) -> String {
    format!("SPDXRef-{}-{}", package.name, package.version).replace(['_', '+'], "-")
}

fn entry(package: &Package) -> Value {
    // Older crates separate licences with a slash.
    let licence = package.license.as_ref().map_or("NOASSERTION".to_owned(), |text| text.replace('/', " OR "));
    let purl = format!("pkg:cargo/{}@{}", package.name, package.version).replace('+', "%2B");
    json!({
        "SPDXID": id(package),
        "name": package.name.as_str(),
        "versionInfo": package.version.to_string(),
        "downloadLocation": "NOASSERTION",
        "filesAnalyzed": false,
        "licenseDeclared": licence,
        "externalRefs": [{"referenceCategory": "PACKAGE-MANAGER", "referenceType": "purl", "referenceLocator": purl}],
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn linked_crates_are_listed_and_test_tools_are_not() {
        let metadata = cargo_metadata::MetadataCommand::new().exec().unwrap();
        let document: Value = serde_json::from_slice(&document(&metadata, "0", "now").unwrap()).unwrap();
        let has = |name: &str| document["packages"].as_array().unwrap().iter().any(|it| it["name"] == name);
        assert!(has("bigfleet") && has("rustls") && has("glibc"));
        assert!(!has("xtask") && !has("proptest"));
    }
}
