//! Applies a size limit to kubeconfigs and the files that they name, which kube would read without one.

use std::io::{self, ErrorKind};
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};

use bigfleet_input::{Limits, read_bytes, read_text};
use kube::config::{Kubeconfig, KubeconfigError};

/// The kubeconfigs that apply without `--kubeconfig`.
pub(super) fn inferred() -> Vec<PathBuf> {
    match std::env::var_os("KUBECONFIG").filter(|list| !list.is_empty()) {
        Some(list) => std::env::split_paths(&list).collect(),
        None => Vec::from_iter(std::env::home_dir().map(|home| home.join(".kube/config"))),
    }
}

/// Whether the path exists and is no pipe, so that reading it leaves its content in place.
pub(super) fn is_repeatable(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| !file.file_type().is_fifo())
}

/// Reads a kubeconfig. Fails if it, or a certificate, key or token that it names, is too large or a device.
pub(super) fn read(path: &Path) -> Result<Kubeconfig, KubeconfigError> {
    let unreadable = |error, path: &Path| KubeconfigError::ReadConfig(error, path.to_owned());
    let file = if is_repeatable(path) {
        read_bytes(path, Limits::SETTINGS).map_err(|error| unreadable(error, path))?;
        // Only this way does kube resolve relative paths.
        Kubeconfig::read_from(path)?
    } else {
        Kubeconfig::from_yaml(&read_text(path, Limits::SETTINGS).map_err(|error| unreadable(error, path))?)?
    };
    let authorities = file.clusters.iter().flat_map(|named| &named.cluster).map(|c| &c.certificate_authority);
    let users = file.auth_infos.iter().flat_map(|named| &named.auth_info);
    let secrets = users.flat_map(|user| [&user.client_certificate, &user.client_key, &user.token_file]);
    for named in authorities.chain(secrets).flatten().map(Path::new).filter(|path| is_repeatable(path)) {
        // Other faults matter only in the current context, for which kube reports them.
        if let Some(error) = read_bytes(named, Limits::SETTINGS).err().filter(is_unbounded) {
            return Err(unreadable(error, named));
        }
    }
    Ok(file)
}

pub(super) fn is_refused(error: &KubeconfigError) -> bool {
    matches!(error, KubeconfigError::ReadConfig(error, _) if is_unbounded(error))
}

fn is_unbounded(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::FileTooLarge | ErrorKind::InvalidData)
}
