//! The bootstrap blob of simulated machines: one `name: value` per line, rendered from [`TEMPLATE`].

use std::collections::BTreeMap;

use bigfleet_types::{ClusterId, IdError, MachineId};

/// The bootstrap template whose blobs [`Blob::parse`] reads.
pub const TEMPLATE: &str = "\
# how a simulated machine joins a simulated cluster
cluster-id: {{ .ClusterID }}
machine-id: {{ .MachineID }}
{{- range $key, $value := .NodeLabels }}
label: {{ $key }}={{ $value }}
{{- end }}
";

/// Why a bootstrap blob cannot be parsed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BlobError {
    /// The blob is not UTF-8.
    #[error("the bootstrap blob is not UTF-8")]
    NotText,
    /// A line is malformed.
    #[error("line {line} of the bootstrap blob is wrong: {problem}")]
    Line {
        /// Its number, from 1.
        line: usize,
        /// What is wrong with it.
        problem: String,
    },
    /// A required line is missing.
    #[error("the bootstrap blob has no {0} line")]
    Missing(&'static str),
}

/// A parsed bootstrap blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Blob {
    /// The cluster to join.
    pub cluster: ClusterId,
    /// The machine that joins.
    pub machine: MachineId,
    /// Labels for its node.
    pub labels: BTreeMap<String, String>,
}

impl Blob {
    /// Parses a blob, ignoring empty lines and lines that begin with `#`.
    ///
    /// # Errors
    /// Reports the first malformed line or a missing one. Errors never quote the blob, because it is a
    /// secret.
    pub fn parse(bytes: &[u8]) -> Result<Self, BlobError> {
        let text = std::str::from_utf8(bytes).map_err(|_| BlobError::NotText)?;
        let (mut cluster, mut machine, mut labels) = (None, None, BTreeMap::new());
        for (i, line) in text.lines().enumerate() {
            let fail = |problem: String| BlobError::Line { line: i + 1, problem };
            let id = |error: IdError| fail(format!("the id {error}"));
            let line = line.trim();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let (name, value) = line
                .split_once(':')
                .ok_or_else(|| fail("it does not have the form name: value".to_owned()))?;
            let value = value.trim();
            match name {
                "cluster-id" => cluster = Some(ClusterId::parse(value).map_err(id)?),
                "machine-id" => machine = Some(MachineId::parse(value).map_err(id)?),
                "label" => {
                    let (key, value) = value
                        .split_once('=')
                        .ok_or_else(|| fail("the label does not have the form key=value".to_owned()))?;
                    labels.insert(key.to_owned(), value.to_owned());
                }
                _ => return Err(fail("its name is not cluster-id, machine-id or label".to_owned())),
            }
        }
        Ok(Self {
            cluster: cluster.ok_or(BlobError::Missing("cluster-id"))?,
            machine: machine.ok_or(BlobError::Missing("machine-id"))?,
            labels,
        })
    }
}
