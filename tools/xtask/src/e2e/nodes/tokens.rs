//! Watches the bootstrap tokens that the operators mint, and the places where none may appear.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Result, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::super::install::leaks::encodings;
use super::cluster::Cluster;

/// A token lasts four periods and is then deleted, so a fifth exists only briefly.
pub(super) const MOST_AT_ONCE: usize = 5;
/// How often the process list is read. A command that ends sooner may be missed.
const SAMPLE: Duration = Duration::from_millis(50);

#[derive(Debug)]
pub(super) struct Tokens {
    /// The secret part of every token seen.
    secrets: BTreeSet<String>,
    /// The most tokens that one cluster had at once.
    pub(super) most_at_once: usize,
    /// The distinct command lines in the scene's PID namespace, which includes the hosts'.
    command_lines: Arc<Mutex<BTreeSet<Vec<u8>>>>,
}

impl Tokens {
    /// Starts to sample the process list.
    pub(super) fn watch() -> Self {
        let command_lines = Arc::new(Mutex::new(BTreeSet::new()));
        let seen = Arc::clone(&command_lines);
        std::thread::spawn(move || {
            while let Ok(entries) = std::fs::read_dir("/proc") {
                let processes =
                    entries.flatten().filter(|it| it.file_name().as_encoded_bytes()[0].is_ascii_digit());
                let lines = Vec::from_iter(processes.flat_map(|it| std::fs::read(it.path().join("cmdline"))));
                seen.lock().unwrap_or_else(PoisonError::into_inner).extend(lines);
                std::thread::sleep(SAMPLE);
            }
        });
        Self { secrets: BTreeSet::new(), most_at_once: 0, command_lines }
    }

    /// Records the cluster's current tokens.
    pub(super) fn record(&mut self, cluster: &Cluster) -> Result<()> {
        let path =
            "/api/v1/namespaces/kube-system/secrets?fieldSelector=type%3Dbootstrap.kubernetes.io/token";
        let tokens = cluster.api.list(path)?;
        self.most_at_once = self.most_at_once.max(tokens.len());
        for encoded in tokens.iter().filter_map(|token| token["data"]["token-secret"].as_str()) {
            self.secrets.insert(String::from_utf8(STANDARD.decode(encoded)?)?);
        }
        Ok(())
    }

    /// Every token seen, as plain text and in the encodings that a log might use.
    pub(super) fn texts(&self) -> Result<Vec<String>> {
        if self.secrets.is_empty() {
            bail!("no token was seen, so finding none would prove nothing");
        }
        Ok(self.secrets.iter().flat_map(|secret| encodings(secret)).collect())
    }

    /// Every command line seen, one a line.
    pub(super) fn process_list(&self) -> String {
        let lines = self.command_lines.lock().unwrap_or_else(PoisonError::into_inner);
        String::from_iter(lines.iter().map(|line| String::from_utf8_lossy(line).replace('\0', " ") + "\n"))
    }
}
