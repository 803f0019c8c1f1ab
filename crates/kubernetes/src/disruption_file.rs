//! Reads the file of `--disruption-file`, and notices when it changes.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_operator::placement::DisruptionPolicy;

const READ_EVERY: Duration = Duration::from_secs(2);

/// The file cannot be read or is invalid. The message names the flag, the path and the field.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("--disruption-file {}: {problem}", path.display())]
pub struct Error {
    path: PathBuf,
    problem: String,
}

/// A disruption file, and what it held when it was last read.
#[derive(Debug, Clone)]
pub struct DisruptionFile {
    path: PathBuf,
    content: Result<String, Error>,
}

impl DisruptionFile {
    /// Returns the file and its policy.
    ///
    /// # Errors
    /// The file cannot be read, or is empty or invalid.
    pub fn open(path: &Path) -> Result<(Self, Arc<DisruptionPolicy>), Error> {
        let file = Self { path: path.to_owned(), content: read(path) };
        file.policy().map(|policy| (file, policy))
    }

    fn policy(&self) -> Result<Arc<DisruptionPolicy>, Error> {
        let policy = DisruptionPolicy::parse(self.content.as_ref().map_err(Clone::clone)?);
        policy.map(Arc::new).map_err(|error| Error { path: self.path.clone(), problem: error.to_string() })
    }

    /// Waits until the file has changed. Returns its policy, or logs why it has none.
    pub(crate) async fn changed(&mut self) -> Option<Arc<DisruptionPolicy>> {
        let mut last = self.content.clone();
        loop {
            let path = self.path.clone();
            let content =
                tokio::task::spawn_blocking(move || read(&path)).await.unwrap_or_else(|_| last.clone());
            // A file that is half written may be valid and lack its budgets, so two reads must agree.
            if content != self.content && content == last {
                self.content = content;
                let policy = self.policy().inspect(|_| tracing::info!("reloaded --disruption-file"));
                return policy
                    .inspect_err(|error| tracing::error!(%error, "the last valid settings stay in force"))
                    .ok();
            }
            last = content;
            tokio::time::sleep(READ_EVERY).await;
        }
    }
}

fn read(path: &Path) -> Result<String, Error> {
    let text = bigfleet_input::read_text(path, bigfleet_input::Limits::SETTINGS);
    text.map_err(|error| Error { path: path.to_owned(), problem: error.to_string() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn every_change_is_reported_once_whether_the_file_is_valid_invalid_or_missing() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("disruption.yaml");
        assert!(DisruptionFile::open(&path).unwrap_err().to_string().contains("disruption.yaml"));
        std::fs::write(&path, "drift: true").unwrap();
        let (mut file, first) = DisruptionFile::open(&path).unwrap();
        std::fs::write(&path, "drift: perhaps").unwrap();
        assert_eq!(file.changed().await, None);
        std::fs::remove_file(&path).unwrap();
        assert_eq!(file.changed().await, None);
        std::fs::write(&path, "drift: true").unwrap();
        assert_eq!(file.changed().await, Some(first));
        assert!(tokio::time::timeout(Duration::from_secs(60), file.changed()).await.is_err());
    }
}
