//! What surrounds a shard's core towards the coordinator: its disk, its report loop and the network.

use std::time::Duration;

use anyhow::Result;
use bigfleet_cluster_sim::{Rng, Timers, World};
use bigfleet_proto::v1alpha1::coordinator_instruction::Payload;
use bigfleet_proto::v1alpha1::{ReportAck, ShardReport, TransferPhase};
use bigfleet_shard::control::{Config, Control};
use bigfleet_shard::metrics::Metrics;
use bigfleet_shard::ownership::Settings;
use bigfleet_types::chance::Seeded;
use bigfleet_types::{ShardId, UnixNanos};
use prometheus_client::registry::Registry;

use crate::coordinator::Coordinator;
use crate::scenario::{Bug, Scenario, shard_id};

pub(crate) const REPORT_INTERVAL: Duration = Duration::from_secs(5);
const REPORT_GAP: Duration = Duration::from_secs(1);
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the page cache keeps a write that was not synced.
const WRITE_BACK: Duration = Duration::from_secs(30);

enum Message {
    Report(Box<ShardReport>),
    /// The shard epoch and cycle of the report, and its answer.
    Answer((i64, i64), ReportAck),
}

struct Write {
    version: u64,
    bytes: Vec<u8>,
    done_at: UnixNanos,
}

pub(crate) struct Link {
    index: usize,
    bug: Option<Bug>,
    pub(crate) loss: u32,
    pub(crate) partitioned_until: UnixNanos,
    pub(crate) disk_full_until: UnixNanos,
    disk: Option<Vec<u8>>,
    writing: Option<Write>,
    /// With [`Bug::AckBeforePersist`], the writes that are not on the disk yet.
    page_cache: Timers<Vec<u8>>,
    network: Timers<Message>,
    /// The next report is due then; with news, at `earliest_report`.
    next_report: UnixNanos,
    earliest_report: UnixNanos,
    /// Whether the loop has looked for news since `earliest_report` passed.
    has_looked: bool,
    /// The shard epoch and cycle of the latest report.
    latest: (i64, i64),
    highest_term: i64,
    pub(crate) reports: usize,
    pub(crate) writes: usize,
    rng: Rng,
}

impl Link {
    pub(crate) fn new(index: usize, scenario: &Scenario, rng: Rng) -> Self {
        let never = UnixNanos(0);
        Self {
            index,
            bug: scenario.bug,
            loss: scenario.loss,
            partitioned_until: never,
            disk_full_until: never,
            disk: None,
            writing: None,
            page_cache: Timers::default(),
            network: Timers::default(),
            next_report: never,
            earliest_report: never,
            has_looked: true,
            latest: (0, 0),
            highest_term: 0,
            reports: 0,
            writes: 0,
            rng,
        }
    }

    /// Starts the shard from its disk, unless it runs.
    pub(crate) fn start(&mut self, world: &mut World) -> Result<()> {
        if world.shard(self.index).is_some() {
            return Ok(());
        }
        let id = shard_id(self.index);
        let mut settings = Settings::new(ShardId::trusted(id.as_str()), "provider:1");
        settings.require_assignment = true;
        settings.return_borrowed_after = Duration::from_secs(20);
        self.next_report = world.now();
        world.start_shard(self.index, &id, |epoch| {
            // Fewer cycles and a shorter hold than in production keep a run cheap.
            let mut config = Config { epoch, cycle_interval: Duration::from_secs(3), ..Config::default() };
            config.policy.on_demand_idle_hold = Duration::from_secs(45);
            let metrics = Metrics::register(&mut Registry::default());
            let mut control = Control::new(config, Box::new(Seeded::new(self.rng.bits())), metrics);
            control.start_ownership(settings, self.disk.as_deref())?;
            Ok(control)
        })
    }

    /// A write that was under way may or may not have reached the disk.
    pub(crate) fn crash(&mut self, world: &mut World) {
        world.kill_shard(self.index);
        self.page_cache = Timers::default();
        if let Some(write) =
            self.writing.take().filter(|_| self.bug != Some(Bug::AckBeforePersist) && self.rng.percent(50))
        {
            self.disk = Some(write.bytes);
        }
        (self.next_report, self.latest, self.has_looked) = (UnixNanos(i64::MAX), (0, 0), true);
    }

    pub(crate) fn next_wake(&self) -> UnixNanos {
        let write = self.writing.as_ref().map(|write| write.done_at);
        let look = (!self.has_looked).then_some(self.earliest_report);
        [write, look, self.network.next(), self.page_cache.next()]
            .into_iter()
            .flatten()
            .fold(self.next_report, Ord::min)
    }

    pub(crate) fn step(&mut self, world: &mut World, coordinator: &mut Coordinator) -> Result<()> {
        let now = world.now();
        let mut changed = false;
        while let Some(message) = self.network.pop(now) {
            match message {
                _ if now < self.partitioned_until => {}
                Message::Report(report) => {
                    let position = (report.shard_epoch, report.cycle);
                    if let Some(ack) = coordinator.answer(now, *report)? {
                        self.send(now, || Message::Answer(position, ack.clone()));
                    }
                }
                // The connection of an earlier process is gone.
                Message::Answer((epoch, _), _) if epoch != self.latest.0 => {}
                Message::Answer((_, cycle), ack) => changed |= self.receive(world, cycle, ack),
            }
        }
        while let Some(bytes) = self.page_cache.pop(now) {
            self.disk = Some(bytes);
        }
        let Some(control) = world.shard(self.index) else { return Ok(()) };
        changed |= self.write(now, control);
        self.has_looked |= self.earliest_report <= now;
        if self.next_report <= now || (self.earliest_report <= now && control.is_coordinator_report_due()) {
            let report = control.coordinator_report(now);
            self.latest = (report.shard_epoch, report.cycle);
            self.next_report = now.after(REPORT_INTERVAL);
            (self.earliest_report, self.has_looked) = (now.after(REPORT_TIMEOUT), false);
            self.reports += 1;
            self.send(now, || Message::Report(Box::new(report.clone())));
        }
        if changed {
            world.wake_shard(self.index);
        }
        Ok(())
    }

    fn send(&mut self, now: UnixNanos, message: impl Fn() -> Message) {
        let copies = usize::from(!self.rng.percent(self.loss)) + usize::from(self.rng.percent(self.loss));
        for _ in 0..copies {
            let range = if self.rng.percent(self.loss) { 500..=20_000 } else { 1..=30 };
            self.network.set(now.after(self.rng.millis(range)), message());
        }
    }

    /// Returns whether the answer had a set or an instruction.
    fn receive(&mut self, world: &mut World, cycle: i64, mut ack: ReportAck) -> bool {
        let now = world.now();
        self.highest_term = self.highest_term.max(ack.coordinator_term);
        self.plant_bug(&mut ack);
        let has_content = ack.assignment.is_some() || !ack.instructions.is_empty();
        if cycle == self.latest.1 {
            self.earliest_report = self.earliest_report.min(now.after(REPORT_GAP));
            if ack.more {
                self.next_report = self.next_report.min(now.after(REPORT_GAP));
            }
        }
        if has_content {
            let set = ack.assignment.iter().map(|set| {
                let domains: Vec<_> = set.domains.iter().map(|domain| &domain.topology_value).collect();
                let slices: Vec<_> = set.quotas.iter().map(|slice| slice.limit).collect();
                format!("set {} with {domains:?} and slices {slices:?}", set.revision)
            });
            let parts: Vec<_> =
                set.chain(ack.instructions.iter().map(|one| one.instruction_id.clone())).collect();
            world.note(
                None,
                format!("s{} gets from leader {}: {}", self.index, ack.coordinator_term, parts.join(", ")),
            );
        }
        if let Some(control) = world.shard(self.index) {
            control.coordinator_answer(now, cycle, ack);
        }
        has_content
    }

    fn plant_bug(&self, ack: &mut ReportAck) {
        if self.bug == Some(Bug::NoEpochFence) {
            ack.coordinator_term = self.highest_term;
        }
        for instruction in &mut ack.instructions {
            instruction.coordinator_term = instruction.coordinator_term.max(ack.coordinator_term);
            if let Some(Payload::TransferOwnership(step)) = &mut instruction.payload
                && (self.bug, step.phase()) == (Some(Bug::DonorTakesBack), TransferPhase::Close)
            {
                step.machine_ids.clear();
            }
        }
    }

    /// Returns whether a write was completed.
    fn write(&mut self, now: UnixNanos, control: &mut Control) -> bool {
        let mut written = false;
        if let Some(Write { version, bytes, .. }) = self.writing.take_if(|write| write.done_at <= now) {
            written = now >= self.disk_full_until;
            if !written {
                control.ownership_write_failed();
            } else if self.bug == Some(Bug::AckBeforePersist) {
                self.page_cache.set(now.after(WRITE_BACK), bytes);
            } else {
                self.disk = Some(bytes);
            }
            if written {
                self.writes += 1;
                control.ownership_written(now, version);
            }
        }
        if let Some((version, bytes)) = control.take_ownership_write() {
            let is_slow = now < self.disk_full_until || self.rng.percent(10);
            let done_at = now.after(self.rng.millis(if is_slow { 500..=5000 } else { 1..=20 }));
            self.writing = Some(Write { version, bytes, done_at });
        }
        written
    }
}
