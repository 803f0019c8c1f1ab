//! An operator's core with placement, on virtual time. Every write succeeds and every roll-up is acknowledged at once.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use bigfleet_operator::core::{Config, Core};
use bigfleet_operator::io::{Input, Output, Render, Rendered};
use bigfleet_operator::placement::{self, Effect, Observation};
use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::unit_verdict::Reason;
use bigfleet_proto::v1alpha1::{
    Acknowledgement, BootstrapRequest, ClusterCapacityNeeds, LabelValues, NodeStateUpdate, PlacementUpdate,
    RowVerdict, ShardMessage, Unit, UnitVerdict,
};
use bigfleet_proto::validate;
use bigfleet_types::{UnixNanos, keys};
use prost::Message as _;

use crate::catalogue::ZONES;
use crate::cpu;
use crate::factory::cluster;
use crate::workload::START;

struct NoBootstrap;

impl Render for NoBootstrap {
    fn render(&self, _: &BootstrapRequest) -> Result<Rendered, String> {
        Err("the benchmark bootstraps no machine".to_owned())
    }
}

pub(crate) struct Driver {
    pub(super) core: Core,
    pub(crate) now: UnixNanos,
    /// The encoded roll-ups, if they are to be kept.
    pub(crate) rollups: Option<Vec<Vec<u8>>>,
    /// Pods in the units of the last roll-up, without replacements.
    pub(crate) listed_pods: u64,
    /// Nodes that were patched. A cluster at rest has none.
    pub(super) node_patches: u64,
    /// The most CPU time that one poll has taken. It includes the plan, if one was due.
    pub(super) longest_poll: Duration,
    update: PlacementUpdate,
}

impl Driver {
    pub(crate) fn new() -> Self {
        let config = Config { placement: Some(placement::Config::default()), ..Config::new(cluster(0)) };
        let core = Core::new(config, Arc::new(NoBootstrap));
        Self {
            core,
            now: START,
            rollups: None,
            listed_pods: 0,
            node_patches: 0,
            longest_poll: Duration::ZERO,
            update: PlacementUpdate::default(),
        }
    }

    pub(crate) fn observe(&mut self, input: impl Into<Input>) {
        self.core.handle(self.now, input.into());
    }

    pub(super) fn frame(&mut self, payload: Payload) {
        self.core.handle(self.now, Input::Frame(Box::new(ShardMessage { payload: Some(payload) })));
    }

    /// Ends the initial lists and opens a session, in which the shard replays the cluster's machines.
    pub(crate) fn connect(&mut self, machines: impl IntoIterator<Item = NodeStateUpdate>) -> Result<()> {
        let ack = |echo: &str| {
            Payload::Ack(Acknowledgement { echo: echo.to_owned(), placement: true, ..Default::default() })
        };
        self.core.handle(self.now, Input::Synced);
        self.observe(Observation::Synced);
        self.core.handle(self.now, Input::Connected);
        self.frame(ack("hello"));
        machines.into_iter().for_each(|machine| self.frame(Payload::NodeStateUpdate(machine)));
        self.frame(ack("resync"));
        self.poll()
    }

    /// Polls now, and whenever the core asks for it during `duration`.
    pub(crate) fn pass(&mut self, duration: Duration) -> Result<()> {
        let (end, mut repeats) = (self.now.after(duration), 0);
        self.poll()?;
        while let Some(wake) = self.core.next_wake(self.now).filter(|wake| *wake <= end) {
            repeats = if wake > self.now { 0 } else { repeats + 1 };
            ensure!(repeats < 100, "the operator asks to be polled without end at one instant");
            self.now = self.now.max(wake);
            self.poll()?;
        }
        self.now = end;
        Ok(())
    }

    fn poll(&mut self) -> Result<()> {
        loop {
            let ((), took) = cpu::timed(|| self.core.poll(self.now))?;
            self.longest_poll = self.longest_poll.max(took);
            let outputs = self.core.drain_outputs();
            if outputs.is_empty() {
                return Ok(());
            }
            for output in outputs {
                match output {
                    Output::Rollup(rollup) => self.answer(*rollup)?,
                    Output::Write { id, .. } => {
                        self.core.handle(self.now, Input::Done { write: id, result: Ok(()) })
                    }
                    Output::Effect(Effect::PatchNode(_)) => self.node_patches += 1,
                    Output::DropSession { reason } => bail!("the operator drops its session: {reason}"),
                    _ => {}
                }
            }
        }
    }

    /// Answers like a shard that serves every pending pod and has no cheaper machine for a replacement.
    fn answer(&mut self, mut rollup: ClusterCapacityNeeds) -> Result<()> {
        let bytes = std::hint::black_box(rollup.encode_to_vec());
        self.rollups.iter_mut().for_each(|all| all.push(bytes.clone()));
        let timestamp_unix_nanos = rollup.timestamp_unix_nanos;
        self.core.handle(self.now, Input::RollupWritten { timestamp_unix_nanos });
        self.frame(Payload::Ack(Acknowledgement {
            echo: "rollup".to_owned(),
            rollup_timestamp_unix_nanos: timestamp_unix_nanos,
            ..Acknowledgement::default()
        }));

        let mut update = PlacementUpdate { labels: self.update.labels.clone(), ..PlacementUpdate::default() };
        if let Some(report) = rollup.node_report.take() {
            let values = |key: String| {
                let values = if key == keys::ZONE { ZONES.map(str::to_owned).into() } else { Vec::new() };
                LabelValues { key, values }
            };
            update.labels = report.label_keys.into_iter().map(values).collect();
        }
        rollup.needs.retain(|row| !row.units.is_empty());
        let pending = rollup.needs.iter().filter(|row| row.max_effective_cost.is_none());
        self.listed_pods = pending.flat_map(|row| &row.units).map(|unit| unit.count.unsigned_abs()).sum();
        // A caller that keeps the roll-ups runs the engine on them itself.
        if self.rollups.is_none() {
            update.rows = verdicts(rollup)?;
        }
        if update != self.update {
            self.update = update.clone();
            self.frame(Payload::PlacementUpdate(update));
        }
        Ok(())
    }
}

fn verdicts(rollup: ClusterCapacityNeeds) -> Result<Vec<RowVerdict>> {
    let needs = validate::rollup::accept(&cluster(0), &rollup)
        .context("the shard refuses the operator's roll-up")?
        .needs;
    let verdicts = rollup.needs.into_iter().zip(needs).map(|(row, need)| {
        let verdict = |unit: Unit| {
            let (unserved, reason) = row
                .max_effective_cost
                .map_or((0, Reason::Unspecified), |_| (unit.count, Reason::TooExpensive));
            UnitVerdict { unit: Some(unit), unserved, reason: reason.into(), ..UnitVerdict::default() }
        };
        RowVerdict {
            profile_fingerprint: need.profile.fingerprint().to_string(),
            units: row.units.into_iter().map(verdict).collect(),
            group: row.group,
            ..RowVerdict::default()
        }
    });
    Ok(verdicts.collect())
}
