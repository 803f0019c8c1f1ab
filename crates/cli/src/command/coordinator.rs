//! `bigfleet coordinator`.

use std::num::NonZeroUsize;

use bigfleet_coordinator::backup::Export;
use bigfleet_coordinator::{Coordinator, Handle, Options, StartError};
use bigfleet_net::tls::Role;

use super::{Failure, Outcome, block_on, print, ready};
use crate::config::kind::{
    Address, AnyDuration, ControlListen, Count, FilePath, Line, List, ListenOrOff, Optional,
    PositiveDuration, Switch,
};
use crate::config::{Program, settings};
use crate::logging::LogFlags;
use crate::stop::Signals;
use crate::transport::{self, TlsFlags};

settings! {
    pub(super) struct Flags {
        /// ID of this replica. It must not change across restarts, and with --join-addr it must end in -ORDINAL
        "id" => id: Line = "node-1",
        /// Directory for the Raft log and snapshot
        "data-dir" => data_dir: FilePath = "./coord-data",
        /// Address of the gRPC server for shards, ctl and the dashboard
        "listen" => listen: ControlListen = ":7790",
        /// Address at which clients reach --listen; defaults to its port on the host of --raft-advertise
        "grpc-advertise" => grpc_advertise: Optional<Address> = "",
        /// Address of the HTTP server for metrics and health probes; 0 disables it
        "metrics-addr" => metrics_addr: ListenOrOff = ":8790",
        /// Address of the Raft listener for the other replicas
        "raft-bind" => raft_bind: ControlListen = ":7791",
        /// Address at which the other replicas reach --raft-bind; required with --join-addr if --raft-bind has no host
        /// or a wildcard host
        "raft-advertise" => raft_advertise: Optional<Address> = "",
        /// Allow a replica without data to create a new Raft group; with --join-addr only ordinal 0 does so
        "bootstrap" => bootstrap: Switch = "false",
        /// Number of voters in a new Raft group; 0 means 3 with --join-addr and otherwise 1
        "bootstrap-expect" => bootstrap_expect: Count<usize> = "0",
        /// The --listen addresses of all replicas, or one host:port whose DNS name resolves to all of them
        "join-addr" => join_addr: List = "",
        /// Maximum Raft election timeout; use the same value on all replicas
        "election-timeout" => election_timeout: PositiveDuration = "600ms",
        /// Directory into which the leader writes periodic backups; without it none are written
        "snapshot-export-dir" => export_dir: Optional<FilePath> = "",
        /// Time between two backups in --snapshot-export-dir
        "snapshot-export-interval" => export_interval: PositiveDuration = "5m",
        /// Number of backups to keep in --snapshot-export-dir
        "snapshot-export-keep" => export_keep: Count<NonZeroUsize, 1> = "48",
        /// Time between two rebalancing passes; 0 disables rebalancing
        "rebalance-interval" => rebalance_interval: AnyDuration = "30s",
        /// How long a new leader collects shard reports before it rebalances
        "rebalance-grace" => rebalance_grace: AnyDuration = "60s",
        /// How long a shortfall must last before capacity is moved to its shard
        "rebalance-min-age" => rebalance_min_age: AnyDuration = "30s",
        /// How long a shortfall must last before another shard's machines are drained for it
        "rebalance-drain-age" => rebalance_drain_age: AnyDuration = "2m",
        /// Minimum time between two moves of the same kind of capacity between the same two shards
        "rebalance-cooldown" => rebalance_cooldown: AnyDuration = "5m",
        /// Time without a report after which a shard is excluded from rebalancing
        "shard-suspect-after" => shard_suspect_after: PositiveDuration = "30s",
        /// Time without a report after which a shard counts as dead
        "shard-dead-after" => shard_dead_after: PositiveDuration = "10m",
    }
    include { tls: TlsFlags, log: LogFlags }
}

pub(super) const PROGRAM: Program<Flags> = Program {
    name: "coordinator",
    about: "Run a coordinator replica, which assigns domains and quotas to shards and moves capacity between them",
    common: &[
        "id",
        "data-dir",
        "listen",
        "raft-bind",
        "bootstrap",
        "join-addr",
        "tls-cert",
        "tls-key",
        "tls-ca",
    ],
    unsupported: &[],
    run,
};

fn options(flags: &Flags) -> Result<Options, Failure> {
    let mut options = Options::new(&flags.id, &flags.data_dir);
    options.listen = flags.listen.to_string();
    options.grpc_advertise.clone_from(&flags.grpc_advertise);
    options.metrics_addr = flags.metrics_addr.clone();
    options.raft_bind = flags.raft_bind.to_string();
    options.raft_advertise.clone_from(&flags.raft_advertise);
    options.bootstrap = flags.bootstrap;
    options.bootstrap_expect = Some(flags.bootstrap_expect).filter(|voters| *voters > 0);
    options.join.clone_from(&flags.join_addr);
    options.election_timeout = flags.election_timeout;
    options.export = flags.export_dir.clone().map(|dir| Export {
        dir,
        interval: flags.export_interval,
        keep: flags.export_keep,
    });
    options.tls = flags.tls.load_as(Role::Coordinator, &options.id)?;
    let leader = &mut options.leader;
    leader.rebalance_interval = flags.rebalance_interval;
    leader.grace = flags.rebalance_grace;
    leader.min_age = flags.rebalance_min_age;
    leader.drain_age = flags.rebalance_drain_age;
    leader.cooldown = flags.rebalance_cooldown;
    leader.suspect_after = flags.shard_suspect_after;
    leader.dead_after = flags.shard_dead_after;
    if leader.dead_after < leader.suspect_after {
        return Err(Failure::Usage(
            "--shard-dead-after: must not be shorter than --shard-suspect-after".to_owned(),
        ));
    }
    Ok(options)
}

fn run(flags: &Flags) -> Outcome {
    flags.log.start();
    let options = options(flags)?;
    block_on(async {
        let mut signals = Signals::listen()?;
        let tls = options.tls.clone();
        let mut coordinator =
            Coordinator::start(options).await.map_err(|error| not_started(error, "listen"))?;
        transport::warn_of_plaintext(
            tls.as_ref(),
            &[("listen", &flags.listen), ("raft-bind", &flags.raft_bind)],
        );
        announce(&coordinator)?;
        tokio::select! {
            signal = signals.next() => tracing::info!(signal, "stopping"),
            ended = coordinator.wait() => return Ok(ended?),
        }
        coordinator.shutdown();
        Ok(coordinator.wait().await?)
    })
}

/// `listen_flag` is the flag that gave the gRPC address.
pub(super) fn not_started(error: StartError, listen_flag: &str) -> Failure {
    match error {
        StartError::Options(message) => Failure::Usage(message),
        StartError::Listen(error) => anyhow::anyhow!("--{listen_flag}: {error}").into(),
        error => error.into(),
    }
}

/// Prints the replica's `ready` lines.
pub(super) fn announce(coordinator: &Handle) -> Outcome {
    ready("coordinator", coordinator.grpc_addr())?;
    print(&format!("ready coordinator-raft {}\n", coordinator.raft_addr()))?;
    coordinator.metrics_addr().map_or(Ok(()), |addr| ready("coordinator-metrics", addr))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_flags_are_the_default_timers() {
        let (parsed, default) = (options(&PROGRAM.parse(&[]).unwrap()).unwrap(), Options::new("node-1", ""));
        assert_eq!((parsed.leader, parsed.election_timeout), (default.leader, default.election_timeout));
    }
}
