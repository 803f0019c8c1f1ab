//! The options of a shard and their validation.

use std::path::PathBuf;
use std::time::Duration;

use bigfleet_net::{admin, limits, listen};
use bigfleet_types::{ShardId, duration, provider};

use crate::control;
use crate::providers::ProviderEntry;

/// The options of a shard, named after its flags.
#[derive(Debug, Clone)]
pub struct Options {
    /// Its stable identity, `--id`.
    pub id: ShardId,
    /// Where it serves sessions and readers, `--listen`.
    pub listen: listen::Addr,
    /// Where it serves metrics and probes, `--metrics-addr`.
    pub metrics_addr: admin::Addr,
    /// Where its epoch and the PAUSE file are, `--data-dir`.
    pub data_dir: PathBuf,
    /// The provider's `host:port`, `--provider-addr`. It may be empty with [`Self::providers`].
    pub provider_addr: String,
    /// Where the audit log goes, `--audit-log`; `None` for nowhere.
    pub audit_log: Option<PathBuf>,
    /// The largest List answer, in bytes, `--max-list-bytes`.
    pub max_list_bytes: usize,
    /// The largest frame of an operator, in bytes, `--max-rollup-bytes`.
    pub max_rollup_bytes: usize,
    /// What the core is configured with; its epoch is set by the start.
    pub control: control::Config,
    /// The size in bytes at which the audit log is rotated, `--audit-log-max-mb`; 0 never rotates.
    pub audit_log_max_bytes: u64,
    /// How long frames may wait without one being read before their session is closed.
    pub unread_timeout: Duration,
    /// Settings for sharing a provider with other shards.
    pub ownership: crate::ownership::Settings,
    /// TLS for operators and readers; `None` is plaintext.
    pub tls: Option<bigfleet_net::tls::Tls>,
    /// TLS to the provider; `None` is plaintext.
    pub provider_tls: Option<bigfleet_net::tls::Tls>,
    /// The `host:port` to which renewals of clusters' certificates are passed, `--certificate-issuer-addr`. Needs `tls`.
    pub certificate_issuer_addr: Option<String>,
    /// The issuer's record of the clusters' newest keys, `--cluster-keys-file`. It is reloaded while the shard runs.
    pub cluster_keys_file: Option<PathBuf>,
    /// The named providers, `--provider`.
    pub providers: Vec<ProviderEntry>,
    /// Providers that may be missing although they had bound machines, `--forget-providers`.
    pub forgotten_providers: Vec<String>,
    /// The fleet policy, `--policy-file`. It is reloaded while the shard runs.
    pub policy_file: Option<PathBuf>,
    /// The last valid content of `policy_file`. With it, an invalid file does not stop the start.
    pub policy_fallback: Option<Vec<u8>>,
    /// The election that this process has won, if the shard has a standby.
    pub election: Option<std::sync::Arc<dyn crate::election::Election>>,
    /// The lowest epoch that the shard may take. With an election it replaces the clock as the lower bound.
    pub min_epoch: i64,
}

/// An invalid option. Nothing was started.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("--{flag} is {found}: {problem}")]
pub struct Invalid {
    /// The flag, without its dashes.
    pub flag: &'static str,
    /// Its value.
    pub found: String,
    /// What is wrong with the value.
    pub problem: &'static str,
}

impl Invalid {
    pub(crate) fn same_provider(entry: &ProviderEntry, other: &ProviderEntry) -> Self {
        Self {
            flag: "provider",
            found: format!("{}={}, the same address as provider {}", entry.name, entry.addr, other.name),
            problem: "its machines would be counted twice; remove one of the two entries",
        }
    }
}

impl Options {
    /// The default options, with the provider's address, which has no default.
    ///
    /// # Errors
    /// Never in practice: the defaults are valid.
    pub fn new(provider_addr: impl Into<String>) -> Result<Self, listen::Error> {
        Ok(Self {
            id: ShardId::trusted("shard-0"),
            listen: listen::Addr::control_default(7780, false),
            metrics_addr: ":8780".parse()?,
            data_dir: PathBuf::from("./data"),
            provider_addr: provider_addr.into(),
            audit_log: None,
            max_list_bytes: limits::LIST_BYTES,
            max_rollup_bytes: limits::ROLLUP_BYTES,
            control: control::Config::default(),
            audit_log_max_bytes: 256 << 20,
            unread_timeout: Duration::from_secs(60),
            ownership: crate::ownership::Settings::default(),
            tls: None,
            provider_tls: None,
            certificate_issuer_addr: None,
            cluster_keys_file: None,
            providers: Vec::new(),
            forgotten_providers: Vec::new(),
            policy_file: None,
            policy_fallback: None,
            election: None,
            min_epoch: 0,
        })
    }

    /// The unnamed provider, if there is one, and then the named ones.
    #[must_use]
    pub(crate) fn all_providers(&self) -> Vec<ProviderEntry> {
        let mut unnamed = ProviderEntry::new(provider::DEFAULT, &self.provider_addr);
        unnamed.tls.clone_from(&self.provider_tls);
        let unnamed = (!self.provider_addr.is_empty()).then_some(unnamed);
        unnamed.into_iter().chain(self.providers.iter().cloned()).collect()
    }

    fn validate_providers(&self) -> Result<(), Invalid> {
        let all = self.all_providers();
        for (at, entry) in all.iter().enumerate().skip(all.len() - self.providers.len()) {
            let has_address =
                |other: &&ProviderEntry| other.host_and_port().eq_ignore_ascii_case(entry.host_and_port());
            let problem = if entry.name == provider::DEFAULT {
                "default stands for the unnamed provider; give that one as --provider-addr, or choose another name"
            } else if provider::check_name(&entry.name).is_err() {
                "give a name of 1 to 24 lower-case letters and digits, with `-` between them"
            } else if all[..at].iter().any(|other| other.name == entry.name) {
                "this name is given twice; remove one entry, or give each provider its own name"
            } else if let Some(other) = all[..at].iter().find(has_address) {
                return Err(Invalid::same_provider(entry, other));
            } else {
                continue;
            };
            let found = format!("{}={}", entry.name.escape_debug(), entry.addr);
            return Err(Invalid { flag: "provider", found, problem });
        }
        Ok(())
    }

    /// Checks every value, without touching a file or a socket.
    ///
    /// # Errors
    /// The first invalid value.
    pub fn validate(&self) -> Result<(), Invalid> {
        self.validate_providers()?;
        let control = &self.control;
        let refuse = |flag, found: String, problem| Err(Invalid { flag, found, problem });
        if self.provider_addr.is_empty() && self.providers.is_empty() {
            return refuse("provider-addr", "empty".into(), "a shard needs a provider; give its host:port");
        }
        if let (Some(addr), None) = (&self.certificate_issuer_addr, &self.tls) {
            let problem = "it needs TLS; give --tls-cert, --tls-key and --tls-ca too";
            return refuse("certificate-issuer-addr", format!("{addr:?}"), problem);
        }
        if ShardId::parse(self.id.as_str()).is_err() {
            return refuse(
                "id",
                format!("\"{}\"", self.id.as_str().escape_debug()),
                "give 1 to 253 printable ASCII characters without spaces",
            );
        }
        let fraction = control.reclaim_cap_fraction;
        if !(0.0..=1.0).contains(&fraction) {
            return refuse(
                "reclaim-cap-fraction",
                fraction.to_string(),
                "give a number from 0 (no cap) to 1",
            );
        }
        if control.execute_concurrency < 1 {
            return refuse(
                "execute-concurrency",
                "0".into(),
                "nothing would ever be executed; give at least 1",
            );
        }
        if !(1..=limits::ROLLUP_BYTES_MAX).contains(&self.max_rollup_bytes) {
            let found = self.max_rollup_bytes.to_string();
            return refuse("max-rollup-bytes", found, "give a size from 1 byte to 256 MiB");
        }
        if self.max_list_bytes == 0 {
            return refuse("max-list-bytes", "0".into(), "no List could be read; give at least 1 byte");
        }
        let positive: [(&'static str, Duration); 8] = [
            ("cycle-interval", control.cycle_interval),
            ("bootstrap-timeout", control.bootstrap_timeout),
            ("execute-timeout", control.execute_timeout),
            ("available-capacity-interval", control.available_capacity_interval),
            ("stuck-create-after", control.stuck.create),
            ("stuck-configure-after", control.stuck.configure),
            ("stuck-drain-after", control.stuck.drain),
            ("stuck-delete-after", control.stuck.delete),
        ];
        match positive.into_iter().find(|(_, duration)| duration.is_zero()) {
            Some((flag, _)) => refuse(flag, "0".into(), "give a duration greater than 0"),
            None if control.cycle_min_gap > control.cycle_interval => refuse(
                "cycle-min-gap",
                duration::print(control.cycle_min_gap),
                "it must not be longer than --cycle-interval",
            ),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Spoil = fn(&mut Options);

    #[test]
    fn every_limit_names_its_flag() {
        let good = Options::new("127.0.0.1:1").unwrap();
        good.validate().unwrap();
        let wrong: [(&str, Spoil); 10] = [
            ("provider-addr", |o| o.provider_addr.clear()),
            ("id", |o| o.id = ShardId::trusted("a b")),
            ("reclaim-cap-fraction", |o| o.control.reclaim_cap_fraction = 1.01),
            ("reclaim-cap-fraction", |o| o.control.reclaim_cap_fraction = f64::NAN),
            ("execute-concurrency", |o| o.control.execute_concurrency = 0),
            ("max-rollup-bytes", |o| o.max_rollup_bytes = limits::ROLLUP_BYTES_MAX + 1),
            ("max-list-bytes", |o| o.max_list_bytes = 0),
            ("cycle-interval", |o| o.control.cycle_interval = Duration::ZERO),
            ("stuck-delete-after", |o| o.control.stuck.delete = Duration::ZERO),
            ("cycle-min-gap", |o| o.control.cycle_min_gap = Duration::from_secs(11)),
        ];
        for (flag, spoil) in wrong {
            let mut options = good.clone();
            spoil(&mut options);
            let error = options.validate().unwrap_err();
            assert_eq!(error.flag, flag);
            assert!(error.to_string().starts_with(&format!("--{flag} is ")), "{error}");
        }
    }
}
