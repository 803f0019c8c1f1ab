//! `bigfleet coordinator`.

use std::num::NonZeroUsize;

use bigfleet_coordinator::backup::Export;
use bigfleet_coordinator::{Coordinator, Handle, Options, StartError};
use bigfleet_net::tls::Role;

use super::shard::address;
use super::{Failure, Outcome, block_on, print, ready};
use crate::config::{Flag, Kind, Program, Values};
use crate::stop::Signals;
use crate::{logging, transport};

const fn flag(name: &'static str, kind: Kind, default: &'static str, help: &'static str) -> Flag {
    Flag { name, kind, default: Some(default), help }
}

#[rustfmt::skip]
const FLAGS: &[Flag] = &[
    flag("id", Kind::Required, "node-1",
        "The replica's name; it must stay the same over restarts, and with --join-addr end in -ORDINAL"),
    flag("data-dir", Kind::Required, "./coord-data", "Holds the Raft log and snapshot"),
    flag("listen", Kind::Address, ":7790", "Where shards and ctl connect"),
    flag("grpc-advertise", Kind::Address, "",
        "Where clients reach --listen; by default its port at the host of --raft-advertise"),
    flag("metrics-addr", Kind::AddressOrOff, ":8790", "Metrics and probes; 0 switches them off"),
    flag("raft-bind", Kind::Address, ":7791", "Where the other replicas connect"),
    flag("raft-advertise", Kind::Address, "",
        "Where the other replicas reach --raft-bind; needed with --join-addr if that is a wildcard"),
    flag("bootstrap", Kind::Bool, "false",
        "Allow an empty replica to create the group; with --join-addr only ordinal 0 does"),
    flag("bootstrap-expect", Kind::Count(0), "0", "The voters of a new group; 0 is 3 with --join-addr, otherwise 1"),
    flag("join-addr", Kind::Text, "",
        "The --listen addresses of all replicas, separated by commas, or one name that resolves to them"),
    flag("election-timeout", Kind::PositiveDuration, "600ms",
        "The longest Raft election timeout; the same on all replicas"),
    flag("snapshot-export-dir", Kind::Path, "", "The leader writes backups into this directory"),
    flag("snapshot-export-interval", Kind::PositiveDuration, "5m", "The time between exports"),
    flag("snapshot-export-keep", Kind::Count(1), "48", "How many exports are kept"),
    flag("rebalance-interval", Kind::Duration, "30s", "The time between rebalancing passes; 0 switches them off"),
    flag("rebalance-grace", Kind::Duration, "60s", "How long a new leader collects reports before it rebalances"),
    flag("rebalance-min-age", Kind::Duration, "30s", "How long a shortfall must last before capacity is moved"),
    flag("rebalance-drain-age", Kind::Duration, "2m",
        "How long a shortfall must last before another shard's machines are drained for it"),
    flag("rebalance-cooldown", Kind::Duration, "5m",
        "How long two shards move no more capacity of the same kind after a move"),
    flag("shard-suspect-after", Kind::PositiveDuration, "30s",
        "How long a shard may be silent before it is left out of rebalancing"),
    flag("shard-dead-after", Kind::PositiveDuration, "10m", "How long a shard may be silent before it counts as dead"),
];

pub(super) const PROGRAM: Program = Program {
    name: "coordinator",
    about: "Record which shard owns what, and move capacity between shards",
    flags: &[FLAGS, transport::FLAGS, logging::FLAGS],
    later: &[],
};

fn options(values: &Values) -> Result<Options, Failure> {
    let optional = |flag| Some(values.text(flag).to_owned()).filter(|text| !text.is_empty());
    let required =
        |flag| optional(flag).ok_or_else(|| Failure::Usage(format!("--{flag}: must not be empty")));
    let mut options = Options::new(values.text("id"), values.text("data-dir"));
    options.listen = required("listen")?;
    options.grpc_advertise = optional("grpc-advertise");
    options.metrics_addr = address(values, "metrics-addr")?;
    options.raft_bind = required("raft-bind")?;
    options.raft_advertise = optional("raft-advertise");
    options.bootstrap = values.switch("bootstrap");
    options.bootstrap_expect = Some(values.count("bootstrap-expect")).filter(|voters| *voters > 0);
    let join = values.text("join-addr").split(',').map(str::trim).filter(|addr| !addr.is_empty());
    options.join = join.map(str::to_owned).collect();
    options.election_timeout = values.duration("election-timeout");
    options.export = values.path("snapshot-export-dir").map(|dir| Export {
        dir,
        interval: values.duration("snapshot-export-interval"),
        keep: NonZeroUsize::new(values.count("snapshot-export-keep")).unwrap_or(NonZeroUsize::MIN),
    });
    options.tls = transport::load_as(values, Role::Coordinator, &options.id)?;
    let leader = &mut options.leader;
    leader.rebalance_interval = values.duration("rebalance-interval");
    leader.grace = values.duration("rebalance-grace");
    leader.min_age = values.duration("rebalance-min-age");
    leader.drain_age = values.duration("rebalance-drain-age");
    leader.cooldown = values.duration("rebalance-cooldown");
    leader.suspect_after = values.duration("shard-suspect-after");
    leader.dead_after = values.duration("shard-dead-after");
    if leader.dead_after < leader.suspect_after {
        return Err(Failure::Usage(
            "--shard-dead-after: must not be shorter than --shard-suspect-after".to_owned(),
        ));
    }
    Ok(options)
}

pub(super) fn run(values: &Values) -> Outcome {
    let options = options(values)?;
    block_on(async {
        let mut signals = Signals::listen()?;
        let tls = options.tls.clone();
        let mut coordinator =
            Coordinator::start(options).await.map_err(|error| not_started(error, "listen"))?;
        transport::warn_of_plaintext(tls.as_ref());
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

/// Prints where a replica can be reached.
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
        let values =
            crate::config::load(&PROGRAM, &PROGRAM.command().get_matches_from(["coordinator"]), &|_| None);
        let (parsed, default) = (options(&values.unwrap()).unwrap(), Options::new("node-1", ""));
        assert_eq!((parsed.leader, parsed.election_timeout), (default.leader, default.election_timeout));
    }
}
