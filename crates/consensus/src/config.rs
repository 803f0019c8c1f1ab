//! A replica's settings.

use std::path::PathBuf;
use std::time::Duration;

/// The default of [`Config::election_timeout`].
pub const DEFAULT_ELECTION_TIMEOUT: Duration = Duration::from_millis(600);

/// The largest command, in bytes.
pub const MAX_COMMAND_BYTES: usize = 1024 * 1024;

/// A replica's settings. Error messages name the flags of `bigfleet coordinator`.
#[derive(Debug, Clone)]
pub struct Config {
    /// The replica's name (`--id`). With `join`, it ends in `-<ordinal>`, as a StatefulSet's pod names do.
    pub id: String,
    /// Holds the log and the snapshots. It is created if it is missing.
    pub data_dir: PathBuf,
    /// Where to listen for peers. Port 0 lets the system choose.
    pub raft_bind: String,
    /// Where peers reach `raft_bind`. The default is the bound address, which with `join` must not be a wildcard.
    pub raft_advertise: Option<String>,
    /// Where clients reach this replica. An empty or wildcard host stands for the host of the Raft address.
    pub grpc_advertise: String,
    /// Allows an empty replica to create a group. With `join`, only ordinal 0 does, and only when `bootstrap_expect`
    /// replicas answer and all are empty.
    pub bootstrap: bool,
    /// The replicas' gRPC addresses; a name may resolve to several. This replica's own may be among them.
    pub join: Vec<String>,
    /// The number of voters of a new group. The default is 3 with `join`, otherwise 1.
    pub bootstrap_expect: Option<usize>,
    /// The longest election timeout. Every other timer is a fixed fraction or multiple of it. Give all replicas the
    /// same value.
    pub election_timeout: Duration,
    /// Log entries between snapshots. A quarter as many are kept behind a snapshot.
    pub snapshot_every: u64,
    /// TLS to and from other replicas; `None` is plaintext.
    pub tls: Option<bigfleet_net::tls::Tls>,
}

impl Config {
    /// The settings of a replica that neither bootstraps nor joins, with default timers.
    #[must_use]
    pub fn new(id: &str, data_dir: impl Into<PathBuf>, raft_bind: &str, grpc_advertise: &str) -> Self {
        Self {
            id: id.to_owned(),
            data_dir: data_dir.into(),
            raft_bind: raft_bind.to_owned(),
            raft_advertise: None,
            grpc_advertise: grpc_advertise.to_owned(),
            bootstrap: false,
            join: Vec::new(),
            bootstrap_expect: None,
            election_timeout: DEFAULT_ELECTION_TIMEOUT,
            snapshot_every: 4096,
            tls: None,
        }
    }
}
