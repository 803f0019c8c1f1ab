//! A replica's settings.

use std::path::PathBuf;
use std::time::Duration;

use bigfleet_consensus::{Config, DEFAULT_ELECTION_TIMEOUT};
use bigfleet_net::admin;

use crate::backup::Export;
use crate::leader;

const ANY_LOOPBACK_PORT: &str = "127.0.0.1:0";

/// A replica's settings. Each field is the flag of `bigfleet coordinator` with the same name.
#[derive(Debug, Clone)]
pub struct Options {
    /// The replica's name. With `join`, it ends in `-<ordinal>`.
    pub id: String,
    /// Holds the log and the snapshot. It is created if it is missing.
    pub data_dir: PathBuf,
    /// Where shards and `ctl` connect, as `host:port`.
    pub listen: String,
    /// Where clients reach `listen`. The default is its address, with the host of the Raft address for a wildcard.
    pub grpc_advertise: Option<String>,
    /// Where metrics and probes are served.
    pub metrics_addr: admin::Addr,
    /// Where peers connect, as `host:port`.
    pub raft_bind: String,
    /// Where peers reach `raft_bind`. The default is its address.
    pub raft_advertise: Option<String>,
    /// Allows an empty replica to create a group.
    pub bootstrap: bool,
    /// The replicas' gRPC addresses; a name may resolve to several.
    pub join: Vec<String>,
    /// The number of voters of a new group. The default is 3 with `join`, otherwise 1.
    pub bootstrap_expect: Option<usize>,
    /// The longest election timeout; the other Raft timers follow from it.
    pub election_timeout: Duration,
    /// The periodic export, if any.
    pub export: Option<Export>,
    /// The timers of rebalancing and shard liveness.
    pub leader: leader::Config,
    /// TLS on both ports and to the other replicas; `None` is plaintext.
    pub tls: Option<bigfleet_net::tls::Tls>,
}

impl Options {
    /// A single replica that creates its group, on free loopback ports and without a metrics listener.
    #[must_use]
    pub fn new(id: &str, data_dir: impl Into<PathBuf>) -> Self {
        Self {
            id: id.to_owned(),
            data_dir: data_dir.into(),
            listen: ANY_LOOPBACK_PORT.to_owned(),
            grpc_advertise: None,
            metrics_addr: admin::Addr::Off,
            raft_bind: ANY_LOOPBACK_PORT.to_owned(),
            raft_advertise: None,
            bootstrap: true,
            join: Vec::new(),
            bootstrap_expect: None,
            election_timeout: DEFAULT_ELECTION_TIMEOUT,
            export: None,
            leader: leader::Config::default(),
            tls: None,
        }
    }

    /// `bound` is the address of the gRPC listener.
    pub(crate) fn consensus(&self, bound: &str) -> Config {
        let advertise = self.grpc_advertise.as_deref().unwrap_or(bound);
        let mut config = Config::new(&self.id, &self.data_dir, &self.raft_bind, advertise);
        config.raft_advertise.clone_from(&self.raft_advertise);
        config.bootstrap = self.bootstrap;
        config.join.clone_from(&self.join);
        config.bootstrap_expect = self.bootstrap_expect;
        config.election_timeout = self.election_timeout;
        config.tls.clone_from(&self.tls);
        config
    }
}
