//! A checked [`Config`], and the timers that follow from it.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bigfleet_net::listen::{self, Addr};
use openraft::SnapshotPolicy;

use crate::config::Config;
use crate::error::StartError;
use crate::wire::pb;

const MAX_NAME_BYTES: usize = 253;

/// Every timer, from the longest election timeout. The figures in comments are for the default of 600 ms.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Timers {
    pub(crate) election: Duration,
}

impl Timers {
    /// 120 ms.
    pub(crate) fn heartbeat(self) -> Duration {
        self.election / 5
    }

    /// 400 ms: no follower votes for another leader sooner after a heartbeat.
    pub(crate) fn lease(self) -> Duration {
        self.election * 2 / 3
    }

    /// 400-450, 475-525 or 550-600 ms. The ranges are disjoint, so two survivors rarely campaign together.
    fn election_range(self, ordinal: u32) -> (Duration, Duration) {
        let min = self.lease() + self.election / 8 * (ordinal % 3);
        (min, min + self.election / 12)
    }

    /// 1.2 s: a peer that has been silent for longer counts as down.
    pub(crate) fn silence(self) -> Duration {
        self.election * 2
    }

    /// 2.4 s: the limit of a call to a peer. Short timers do not make a disk or a handshake faster, hence the floor.
    pub(crate) fn call(self) -> Duration {
        (self.election * 4).max(Duration::from_secs(2))
    }

    /// 24 s: the limit of a snapshot transfer or a membership change.
    pub(crate) fn transfer(self) -> Duration {
        self.call() * 10
    }
}

pub(crate) struct Settings {
    pub(crate) join: Vec<Addr>,
    /// The number of voters with which this replica creates a group, if it may create one.
    pub(crate) bootstrap: Option<usize>,
    pub(crate) timers: Timers,
    pub(crate) raft: openraft::Config,
}

fn invalid(message: String) -> StartError {
    StartError::Config(message)
}

pub(crate) fn check_name(name: &str) -> Result<(), String> {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_');
    if name.is_empty() || name.len() > MAX_NAME_BYTES || !name.bytes().all(allowed) {
        return Err(format!(
            "{name:?} is not a replica id; use 1 to {MAX_NAME_BYTES} letters, digits, '-', '.' or '_'"
        ));
    }
    Ok(())
}

fn is_wildcard(host: &str) -> bool {
    host.is_empty() || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified())
}

/// An address that others can dial.
pub(crate) fn dialable(text: &str) -> Result<Addr, String> {
    let target = ["http://", "dns:///"].iter().find_map(|scheme| text.strip_prefix(scheme)).unwrap_or(text);
    let addr: Addr = target.parse().map_err(|error: listen::Error| error.to_string())?;
    if is_wildcard(addr.host()) || addr.port() == 0 {
        return Err(format!("{text:?} cannot be dialled; give a host name or IP address, and a port"));
    }
    Ok(addr)
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

impl Settings {
    pub(crate) fn new(config: &Config) -> Result<Self, StartError> {
        check_name(&config.id).map_err(|problem| invalid(format!("--id: {problem}")))?;
        let join: Result<Vec<_>, _> = config.join.iter().map(|text| dialable(text)).collect();
        let join = join.map_err(|problem| invalid(format!("--join-addr: {problem}")))?;
        let ordinal = config.id.rsplit_once('-').and_then(|(_, digits)| digits.parse::<u32>().ok());
        if !join.is_empty() && ordinal.is_none() {
            let id = &config.id;
            return Err(invalid(format!("--join-addr needs an --id with an ordinal, such as \"{id}-0\"")));
        }
        let expect = config.bootstrap_expect.unwrap_or(if join.is_empty() { 1 } else { 3 });
        if expect == 0 || (expect > 1 && join.is_empty()) {
            return Err(invalid(format!("--bootstrap-expect is {expect}; give 1, or more with --join-addr")));
        }
        if !(Duration::from_millis(50)..=Duration::from_secs(60)).contains(&config.election_timeout) {
            return Err(invalid("--election-timeout must be between 50ms and 60s".into()));
        }
        let timers = Timers { election: config.election_timeout };
        let may_bootstrap = config.bootstrap && (join.is_empty() || ordinal == Some(0));
        let raft = raft_config(timers, ordinal.unwrap_or(0), config.snapshot_every.max(1));
        let raft = raft.validate().map_err(|error| invalid(error.to_string()))?;
        Ok(Self { join, bootstrap: may_bootstrap.then_some(expect), timers, raft })
    }
}

fn raft_config(timers: Timers, ordinal: u32, snapshot_every: u64) -> openraft::Config {
    let (min, max) = timers.election_range(ordinal);
    let heartbeat = millis(timers.heartbeat());
    openraft::Config {
        // This is also how long openraft waits for a heartbeat's answer. Were it the real interval, a busy machine would
        // have a leader that never gets a lease. `monitor::send_heartbeats` sends them more often.
        heartbeat_interval: millis(timers.election / 2),
        election_timeout_min: millis(min),
        election_timeout_max: millis(max),
        install_snapshot_timeout: millis(timers.transfer()),
        backoff: Some(format!("{}ms ...{}ms", heartbeat / 4, heartbeat * 2)),
        snapshot_policy: SnapshotPolicy::LogsSinceLast(snapshot_every),
        max_in_snapshot_log_to_keep: snapshot_every / 4,
        enable_pre_vote: Some(true),
        // Turned on once the peers have been asked whether a restore has replaced this group.
        enable_elect: false,
        // A restarted leader is elected again, so that a term is one leadership of one process.
        enable_leader_restore: Some(false),
        // A follower whose volume was rolled back must catch up, not stop the leader.
        allow_log_reversion: Some(true),
        ..openraft::Config::default()
    }
}

/// This replica's record in the membership, once its Raft listener is `bound`.
pub(crate) fn own_node(config: &Config, bound: SocketAddr) -> Result<pb::Node, StartError> {
    let default = if config.join.is_empty() { listen::dialable(bound) } else { bound };
    let raft = dialable(&config.raft_advertise.clone().unwrap_or_else(|| default.to_string()))
        .map_err(|problem| invalid(format!("--raft-advertise: {problem}")))?;
    let grpc: Addr =
        config.grpc_advertise.parse().map_err(|error| invalid(format!("--grpc-advertise: {error}")))?;
    let raft_addr = raft.to_string();
    let grpc_addr = match raft_addr.rsplit_once(':') {
        Some((host, _)) if is_wildcard(grpc.host()) => format!("{host}:{}", grpc.port()),
        _ => grpc.to_string(),
    };
    Ok(pb::Node { name: config.id.clone(), raft_addr, grpc_addr })
}
