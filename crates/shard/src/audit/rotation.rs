//! Rotation by size: `FILE` becomes `FILE.1`, which becomes `FILE.2`, and so on.

use std::io;
use std::path::{Path, PathBuf};

/// How many rotated files are kept beside the current one.
pub const KEPT_FILES: u32 = 8;

/// The name of the `generation`-th newest rotated file, from 1.
#[must_use]
pub fn rotated_path(path: &Path, generation: u32) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(format!(".{generation}"));
    name.into()
}

/// The size of a regular file. `None` for anything else: a pipe, a device or a link such as `/dev/stdout`
/// must not be renamed.
pub(super) fn regular_size(path: &Path) -> Option<u64> {
    std::fs::symlink_metadata(path).ok().filter(std::fs::Metadata::is_file).map(|metadata| metadata.len())
}

/// Renames every file to the next generation; the oldest is overwritten.
pub(super) fn rotate(path: &Path) -> io::Result<()> {
    // Stop at the first gap, so that a rotation that fails repeatedly does not push out the older files.
    let free =
        (1..KEPT_FILES).find(|generation| !rotated_path(path, *generation).exists()).unwrap_or(KEPT_FILES);
    for generation in (1..free).rev() {
        std::fs::rename(rotated_path(path, generation), rotated_path(path, generation + 1))?;
    }
    std::fs::rename(path, rotated_path(path, 1))
}
