//! A probe's environment: a recording client of one provider, machines to test with, and timeouts.

mod callers;
mod calls;
mod machines;
mod only_cluster;
mod restartable;
mod waits;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bigfleet_types::chance::Seeded;

use crate::authority::Authority;
use crate::check::Check;
use crate::launch::Launch;
use crate::record::{Exchange, Log};

pub(crate) use calls::{CLUSTER, Kind, Token, metadata, token};
pub(crate) use machines::covers;
pub(crate) use only_cluster::FOREIGN;
pub(crate) use waits::{rest, transitional};

/// Timeouts and sizes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// How long a transition may take; default 30 s. Real clouds need minutes.
    pub settle: Duration,
    /// How long to poll when checking that something does not happen; default 300 ms.
    pub window: Duration,
    /// The timeout of one call; default 10 s.
    pub call: Duration,
    /// The number of machines in the scale lane; default 8,000.
    pub scale_seed: u32,
    /// How long the scale lane churns; default 10 s.
    pub soak: Duration,
    /// The seed of the generated test cases; default 1.
    pub random_seed: u64,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            settle: Duration::from_secs(30),
            window: Duration::from_millis(300),
            call: Duration::from_secs(10),
            scale_seed: 8_000,
            soak: Duration::from_secs(10),
            random_seed: 1,
        }
    }
}

/// Optional features that a probe found.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Features {
    pub(crate) delete: bool,
    pub(crate) revision: bool,
}

/// State shared by all behaviours of a run.
#[derive(Debug, Default)]
pub(crate) struct Run {
    /// Makes this run's names unique, because a provider may still hold fencing marks from earlier runs.
    tag: String,
    names: AtomicU64,
    /// Machines that this run has already used.
    used: Mutex<BTreeSet<String>>,
    /// Machines that this run left Idle because they cannot be deleted.
    spare: Mutex<Vec<String>>,
    callers: callers::Callers,
    /// Whether any response had a machine with `only_cluster`.
    has_only_cluster: AtomicBool,
}

impl Run {
    /// Creates a run that started at this Unix time, in milliseconds.
    pub(crate) fn new(unix_millis: u128) -> Self {
        Self { tag: format!("{unix_millis:x}-{:x}", std::process::id()), ..Self::default() }
    }

    /// Returns empty state, with its own tag, for another provider in the same run.
    fn elsewhere(&self) -> Self {
        let n = self.names.fetch_add(1, Ordering::Relaxed);
        let has_only_cluster = self.has_only_cluster.load(Ordering::Relaxed).into();
        Self { tag: format!("{}-{n}", self.tag), has_only_cluster, ..Self::default() }
    }
}

/// Programs that a probe may start.
#[derive(Clone, Default)]
pub(crate) struct Programs {
    pub(crate) subject: Option<Arc<dyn Launch>>,
    pub(crate) fault: Option<Arc<dyn Launch>>,
}

/// One behaviour's view of one provider.
pub(crate) struct Context {
    addr: String,
    grpc: callers::Client,
    authority: Option<Arc<Authority>>,
    log: Arc<Log>,
    run: Arc<Run>,
    programs: Programs,
    pub(crate) settings: Settings,
    pub(crate) features: Features,
    picked: Mutex<BTreeSet<String>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Context {
    /// Creates a context for the provider at `addr`. Must run on a tokio runtime; connects on the first call.
    ///
    /// # Errors
    /// `addr` is invalid, or the client certificate could not be issued.
    pub(crate) fn new(
        addr: &str,
        run: &Arc<Run>,
        programs: &Programs,
        settings: &Settings,
        authority: Option<Arc<Authority>>,
        features: Features,
    ) -> Check<Self> {
        Ok(Self {
            addr: addr.to_owned(),
            grpc: callers::reader(addr, authority.as_deref())?,
            authority,
            log: Arc::default(),
            run: Arc::clone(run),
            programs: programs.clone(),
            settings: settings.clone(),
            features,
            picked: Mutex::default(),
        })
    }

    /// Creates a context for another provider that shares this context's call log.
    pub(crate) fn at(&self, addr: &str) -> Check<Self> {
        Ok(Self {
            addr: addr.to_owned(),
            grpc: callers::reader(addr, self.authority.as_deref())?,
            authority: self.authority.clone(),
            log: Arc::clone(&self.log),
            // Machine ids are not shared between providers.
            run: Arc::new(self.run.elsewhere()),
            programs: self.programs.clone(),
            settings: self.settings.clone(),
            features: self.features,
            picked: Mutex::default(),
        })
    }

    /// Creates a context for the same provider over a separate connection.
    pub(crate) fn another(&self) -> Check<Self> {
        let mut other = self.at(&self.addr)?;
        other.run = Arc::clone(&self.run);
        Ok(other)
    }

    /// Returns the recorded calls and clears the log.
    pub(crate) fn calls(&self) -> Vec<Exchange> {
        self.log.take()
    }

    /// Returns a name that is unique within this run.
    pub(crate) fn unique(&self, prefix: &str) -> String {
        let n = self.run.names.fetch_add(1, Ordering::Relaxed);
        format!("conformance-{prefix}-{}-{n}", self.run.tag)
    }

    /// A random number generator that depends on the run's seed and `salt` only.
    pub(crate) fn rng(&self, salt: u64) -> Seeded {
        Seeded::new(self.settings.random_seed.wrapping_mul(0x9E37_79B9).wrapping_add(salt))
    }
}

/// Builds a map from string pairs.
pub(crate) fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}
