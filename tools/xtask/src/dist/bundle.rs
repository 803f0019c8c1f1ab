//! The release archive: the executable, and the link by which it is `kubectl bigfleet`.

use std::path::Path;

use anyhow::{Context, Result};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;

use super::image::header;

/// The archive as `.tar.gz`.
pub(super) fn archive(executable: &[u8]) -> Result<Vec<u8>> {
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
    archive.append_data(&mut header(executable, 0o755)?, "bigfleet", executable)?;
    let mut link = header(&[], 0o777)?;
    link.set_entry_type(tar::EntryType::Symlink);
    for name in ["kubectl-bigfleet", "kubectl_complete-bigfleet"] {
        archive.append_link(&mut link, name, "bigfleet")?;
    }
    Ok(archive.into_inner()?.finish()?)
}

/// Unpacks an archive, over the files of an earlier one.
pub(super) fn unpack(archive: &Path, folder: &Path) -> Result<()> {
    let mut archive = tar::Archive::new(GzDecoder::new(std::fs::File::open(archive)?));
    archive.unpack(folder).with_context(|| format!("cannot write {}", folder.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kubectl_plugin_is_a_link_to_the_newest_executable() {
        let dir = tempfile::tempdir().unwrap();
        let (file, bin) = (dir.path().join("a.tar.gz"), dir.path().join("bin"));
        for executable in [b"old", b"new"] {
            std::fs::write(&file, archive(executable).unwrap()).unwrap();
            unpack(&file, &bin).unwrap();
            assert_eq!(std::fs::read(bin.join("kubectl-bigfleet")).unwrap(), executable);
        }
        assert!(bin.join("kubectl-bigfleet").is_symlink());
    }
}
