//! Reads the file of `--priority-class-defaults`, and notices when it changes.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::penalties::{self, Defaults};

/// How often the file is read again.
pub(super) const RELOAD_EVERY: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error(transparent)]
    Unreadable(std::io::Error),
    #[error(transparent)]
    Invalid(penalties::Error),
}

/// The file, and its text when it was last read.
#[derive(Debug, Clone)]
pub(super) struct DefaultsFile {
    path: PathBuf,
    text: String,
}

impl DefaultsFile {
    pub(super) fn open(path: &Path) -> Result<(Self, Defaults), Error> {
        let text = read(path)?;
        let defaults = Defaults::parse(&text).map_err(Error::Invalid)?;
        Ok((Self { path: path.to_owned(), text }, defaults))
    }

    /// Returns the new defaults if the file has changed and is valid. Problems are logged.
    pub(super) async fn reload(&mut self) -> Option<Defaults> {
        let path = self.path.clone();
        let text = tokio::task::spawn_blocking(move || read(&path)).await;
        let parsed = match text.unwrap_or_else(|error| Err(Error::Unreadable(error.into()))) {
            Ok(text) if text == self.text => return None,
            Ok(text) => {
                // Remember invalid text too, so that it is logged only once.
                self.text = text;
                Defaults::parse(&self.text).map_err(Error::Invalid)
            }
            Err(error) => Err(error),
        };
        match &parsed {
            Ok(_) => tracing::info!("reloaded --priority-class-defaults; applying them to all pods"),
            Err(error) => tracing::warn!(
                path = %self.path.display(),
                %error,
                "cannot reload --priority-class-defaults; the previous defaults stay in use"
            ),
        }
        parsed.ok()
    }
}

fn read(path: &Path) -> Result<String, Error> {
    bigfleet_input::read_text(path, bigfleet_input::Limits::SETTINGS).map_err(Error::Unreadable)
}
