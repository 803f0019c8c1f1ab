//! A case file, and what it needs on a real control plane.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use bigfleet_case_file::Header;

/// A text in a case file, and the file of `deploy/rbac` that it calls for.
const RIGHTS: [(&str, &str); 2] =
    [("bigfleet.lucy.sh/move-by", "restart-deployments.yaml"), ("--steering", "operator-steering.yaml")];

#[derive(Debug)]
pub(super) struct Case {
    /// The file's name without its extension.
    pub(super) name: String,
    pub(super) path: PathBuf,
    pub(super) header: Header,
    /// The files of `deploy/rbac` that it needs besides the usual ones.
    pub(super) rights: Vec<&'static str>,
    /// Whether it has a CapacityBuffer or a ProvisioningRequest.
    pub(super) has_reservations: bool,
}

impl Case {
    /// Reads a file. An error names the file and the line.
    pub(super) fn read(path: &Path) -> Result<Self> {
        let text =
            std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
        let header = Header::parse(&text).with_context(|| path.display().to_string())?;
        ensure!(!header.fleet.is_empty(), "{}: a case needs the line `# fleet: ...`", path.display());
        Ok(Self {
            name: path.file_stem().unwrap_or_default().to_string_lossy().into_owned(),
            path: std::path::absolute(path)?,
            header,
            rights: RIGHTS
                .into_iter()
                .filter(|(sign, _)| text.contains(sign))
                .map(|(_, file)| file)
                .collect(),
            has_reservations: text.contains("autoscaling.x-k8s.io"),
        })
    }
}
