//! Cost over time: dollars a day by cluster, namespace and workload. See `docs/cost.md`.
//!
//! [`rates`] divides what the shard's machines cost now, the [`Ledger`] adds that up by day, and `file` keeps
//! it across restarts. Everything here may block, and none of it runs on the decision thread.

mod comparison;
mod file;
mod ledger;
mod rates;
mod sheet;
mod standby;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bigfleet_net::log_limit::LogLimit;

use crate::durable_file;
pub(crate) use ledger::{DAYS, Ledger, day_of, start_of};
pub(crate) use rates::{rates, scale};
pub(crate) use sheet::{Category, Key, Level, Sheet};

/// The ledger and its file. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct CostHistory {
    ledger: Arc<Mutex<Ledger>>,
    /// `None` while an unreadable file is in the way. The lock also keeps two writes apart.
    file: Arc<Mutex<Option<(PathBuf, LogLimit)>>>,
    /// Why the last save failed.
    error: Arc<Mutex<Option<String>>>,
}

impl CostHistory {
    /// Reads the history in a data directory. A file that cannot be used is set aside.
    pub(crate) fn open(data_dir: &Path, has_standby: bool) -> Self {
        let path = data_dir.join("cost-history.json");
        let ledger = file::read(&path).or_else(|problem| match file::set_aside(&path) {
            Ok(aside) => {
                tracing::error!(
                    path = %path.display(), kept_as = %aside.display(),
                    "cannot use the cost history: {problem}; it was renamed, and a new history begins"
                );
                Ok(Ledger::default())
            }
            Err(error) => {
                tracing::error!(
                    path = %path.display(), %error,
                    "cannot use the cost history: {problem}; it cannot be renamed either, so no cost is \
                     saved. Move it away and restart the shard"
                );
                Err(())
            }
        });
        let file = ledger.is_ok().then(|| (path, LogLimit::default()));
        let mut ledger = ledger.unwrap_or_default();
        if has_standby && let Some((path, _)) = &file {
            standby::merge(&mut ledger, path);
        }
        Self { ledger: Arc::new(Mutex::new(ledger)), file: Arc::new(Mutex::new(file)), error: Arc::default() }
    }

    /// What the standby gets.
    pub(crate) fn summary(&self) -> Option<Vec<u8>> {
        let ledger = Some(self.ledger()).filter(|ledger| ledger.has_sampled())?;
        let (days, comparison) = (ledger.days.clone(), ledger.comparison.summary(standby::MAX_POOLS));
        drop(ledger);
        standby::summary(days, comparison)
    }

    pub(crate) fn save_error(&self) -> Option<String> {
        self.error.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the file if this process has recorded anything. A failure is logged, and the next call tries again.
    pub(crate) fn save(&self) {
        let mut file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        let Some((path, log)) = &mut *file else { return };
        let Some(encoded) =
            Some(self.ledger()).filter(|ledger| ledger.has_sampled()).map(|l| file::encode(&l))
        else {
            return;
        };
        let error = encoded.map_err(Into::into).and_then(|bytes| durable_file::replace(path, &bytes)).err();
        *self.error.lock().unwrap_or_else(PoisonError::into_inner) = error.as_ref().map(ToString::to_string);
        if let Some(error) = error
            && let Some(suppressed) = log.pass()
        {
            tracing::error!(
                path = %path.display(), %error, suppressed,
                "cannot save the cost history; a restart would lose what was recorded since the last save"
            );
        }
    }
}
