//! What surrounds a shard's core: its disk, its policy file, its report loop and the network to the coordinator.

mod planted;

use std::time::Duration;

use anyhow::Result;
use bigfleet_cluster_sim::{Rng, Timers, World};
use bigfleet_decide::policy::PolicyFile;
use bigfleet_proto::v1alpha1::open_transfer::Role;
use bigfleet_proto::v1alpha1::{ReportAck, ShardReport};
use bigfleet_shard::control::{Config, Control};
use bigfleet_shard::io::Input;
use bigfleet_shard::metrics::Metrics;
use bigfleet_shard::ownership::Settings;
use bigfleet_shard::providers::ProviderEntry;
use bigfleet_types::chance::Seeded;
use bigfleet_types::provider::DEFAULT;
use bigfleet_types::{ShardId, UnixNanos};
use prometheus_client::registry::Registry;

use crate::coordinator::{Coordinator, EMPTY_GROUP};
use crate::drill::{Defect, Drill};
use crate::scenario::{Bug, index_of, shard_id};

pub(crate) const REPORT_INTERVAL: Duration = Duration::from_secs(5);
pub(crate) const SECOND_PROVIDER: &str = "cloud";
const REPORT_GAP: Duration = Duration::from_secs(1);
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);
/// As in a shard with an election.
const RECONNECT_WAIT: Duration = Duration::from_secs(10);
/// How long the page cache keeps a write that was not synced.
const WRITE_BACK: Duration = Duration::from_secs(30);

enum Message {
    Report(Box<ShardReport>),
    /// The shard epoch and cycle of the report, and its answer.
    Answer((i64, i64), Box<ReportAck>),
}

struct Write {
    version: u64,
    bytes: Vec<u8>,
    done_at: UnixNanos,
}

#[derive(Default)]
struct Disk {
    assignments: Option<Vec<u8>>,
    epoch: i64,
    coordinator_group: String,
}

/// What the running process has reported and been told.
#[derive(Default)]
pub(crate) struct Status {
    pub(crate) is_recovering: bool,
    /// Since when the coordinator refuses its reports.
    pub(crate) refused_since: Option<UnixNanos>,
    /// It has been sent a set.
    pub(crate) has_set: bool,
    pub(crate) is_frozen: bool,
    /// How many machines it has lent.
    pub(crate) lent: usize,
    /// The machines that it has borrowed.
    pub(crate) borrowed: Vec<String>,
    /// The clusters of whose moves it has a record.
    pub(crate) moved_clusters: Vec<usize>,
}

pub(crate) struct Link {
    /// The index of its process in the world, which is also its address.
    index: usize,
    /// The index of the shard whose id it has. Only for a twin is that another one.
    pub(crate) shard: usize,
    bug: Option<Bug>,
    defect: Option<Defect>,
    has_standby: bool,
    has_two_providers: bool,
    /// The error of the clock from which it takes its epoch.
    pub(crate) clock_ahead: Duration,
    pub(crate) status: Status,
    /// When its latest process started.
    pub(crate) started_at: UnixNanos,
    /// When one of its reports last reached the current leader.
    pub(crate) heard_at: UnixNanos,
    /// The shard epoch and cycle of that report.
    heard: (i64, i64),
    policy: Option<PolicyFile>,
    /// When the process notices that the policy file has changed.
    reload_at: Option<UnixNanos>,
    pub(crate) loss: u32,
    pub(crate) partitioned_until: UnixNanos,
    pub(crate) disk_full_until: UnixNanos,
    disk: Disk,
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
    /// How often the coordinator has made it start again.
    pub(crate) raised_epochs: usize,
    /// How many answers have restored transfers.
    pub(crate) restored_loans: usize,
    rng: Rng,
}

impl Link {
    pub(crate) fn new(index: usize, drill: &Drill, rng: Rng) -> Self {
        let (never, scenario) = (UnixNanos(0), &drill.scenario);
        Self {
            index,
            shard: index,
            bug: scenario.bug,
            defect: drill.defect,
            has_standby: false,
            has_two_providers: drill.has_two_providers,
            clock_ahead: Duration::ZERO,
            status: Status::default(),
            started_at: never,
            heard_at: never,
            heard: (0, 0),
            policy: None,
            reload_at: None,
            loss: scenario.loss,
            partitioned_until: never,
            disk_full_until: never,
            disk: Disk::default(),
            writing: None,
            page_cache: Timers::default(),
            network: Timers::default(),
            next_report: UnixNanos(i64::MAX),
            earliest_report: never,
            has_looked: true,
            latest: (0, 0),
            highest_term: 0,
            reports: 0,
            writes: 0,
            raised_epochs: 0,
            restored_loans: 0,
            rng,
        }
    }

    /// Starts the shard from its disk, unless it runs.
    pub(crate) fn start(&mut self, world: &mut World) -> Result<()> {
        if world.shard(self.index).is_some() {
            return Ok(());
        }
        let (id, now) = (shard_id(self.shard), world.now());
        let mut settings = Settings::new(ShardId::trusted(id.as_str()), "provider:1");
        settings.require_assignment = true;
        settings.return_borrowed_after = Duration::from_secs(20);
        settings.advertise_addr = self.index.to_string();
        settings.report_interval = Some(REPORT_INTERVAL);
        let epoch = (self.disk.epoch + 1).max(now.after(self.clock_ahead).0 / 1_000_000);
        (self.started_at, self.next_report, self.disk.epoch) = (now, now, epoch);
        // A stored refusal holds until the coordinator accepts the new process.
        let stored = String::from_utf8_lossy(self.disk.assignments.as_deref().unwrap_or_default());
        self.status.refused_since = stored.contains("was_refused").then_some(now);
        world.note(None, format!("start {}", self.name()));
        world.start_shard(self.index, &id, |_| {
            // Fewer cycles and a shorter hold than in production keep a run cheap.
            let mut config = Config { epoch, cycle_interval: Duration::from_secs(3), ..Config::default() };
            config.policy.on_demand_idle_hold = Duration::from_secs(45);
            config.reconnect_wait = if self.has_standby { RECONNECT_WAIT } else { Duration::ZERO };
            let metrics = Metrics::register(&mut Registry::default());
            let mut control = Control::new(config, Box::new(Seeded::new(self.rng.bits())), metrics);
            if self.has_two_providers {
                control = control
                    .with_providers(&[DEFAULT, SECOND_PROVIDER].map(|name| ProviderEntry::new(name, name)));
            }
            control.start_ownership(settings, self.disk.assignments.as_deref())?;
            self.load_policy(now, &mut control);
            Ok(control)
        })
    }

    fn name(&self) -> String {
        format!("{}{}", if self.index == self.shard { "" } else { "the twin of " }, shard_id(self.shard))
    }

    /// Whether it had no state when the group without data answered, and so took that group's empty set for its own.
    pub(crate) fn trusts_empty_group(&self) -> bool {
        self.disk.coordinator_group == EMPTY_GROUP
    }

    pub(crate) fn is_twin_with_a_move(&self) -> bool {
        self.index != self.shard && !self.status.moved_clusters.is_empty()
    }

    /// What an administrator does for a shard that has pinned the wrong group.
    pub(crate) fn unpin_group(&mut self) {
        self.disk.coordinator_group.clear();
    }

    /// The epoch of the latest process.
    pub(crate) fn epoch(&self) -> i64 {
        self.disk.epoch
    }

    pub(crate) fn set_policy(&mut self, now: UnixNanos, file: PolicyFile) {
        self.policy = Some(file);
        self.reload_at = Some(now.after(self.rng.millis(2000..=10_000)));
    }

    fn load_policy(&mut self, now: UnixNanos, control: &mut Control) {
        self.reload_at = None;
        if let Some(file) = &self.policy {
            let now = self.plant_on_reload(now, control);
            control.set_fleet_policy(now, Some(file.for_shard(&shard_id(self.shard), true)));
        }
    }

    pub(crate) fn lose_disk(&mut self, world: &mut World) {
        self.crash(world);
        (self.disk, self.disk_full_until) = (Disk::default(), UnixNanos(0));
    }

    pub(crate) fn freeze(&mut self, world: &mut World, is_frozen: bool) {
        self.status.is_frozen = is_frozen;
        world.freeze_shard(self.index, is_frozen);
    }

    /// Replaces a frozen process by a standby, which has the same stored state. When the old one wakes, it executes
    /// nothing without the lease, but it may report once more.
    pub(crate) fn take_over(&mut self, world: &mut World, wakes_at: UnixNanos) -> Result<()> {
        if let Some(control) = world.shard(self.index) {
            let report = self.report(wakes_at, control);
            self.network.set(wakes_at, Message::Report(Box::new(report)));
        }
        self.has_standby = true;
        self.crash(world);
        self.start(world)
    }

    fn report(&self, now: UnixNanos, control: &mut Control) -> ShardReport {
        ShardReport {
            coordinator_group: self.disk.coordinator_group.clone(),
            ..control.coordinator_report(now)
        }
    }

    /// A write that was under way may or may not have reached the disk.
    pub(crate) fn crash(&mut self, world: &mut World) {
        world.kill_shard(self.index);
        self.page_cache = Timers::default();
        if let Some(write) =
            self.writing.take().filter(|_| self.bug != Some(Bug::AckBeforePersist) && self.rng.percent(50))
        {
            self.disk.assignments = Some(write.bytes);
        }
        self.status = Status::default();
        (self.next_report, self.latest, self.has_looked) = (UnixNanos(i64::MAX), (0, 0), true);
    }

    pub(crate) fn next_wake(&self) -> UnixNanos {
        if self.status.is_frozen {
            return self.network.next().unwrap_or(UnixNanos(i64::MAX));
        }
        let write = self.writing.as_ref().map(|write| write.done_at);
        let look = (!self.has_looked).then_some(self.earliest_report);
        [write, look, self.reload_at, self.network.next(), self.page_cache.next()]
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
                Message::Report(mut report) => {
                    let position = (report.shard_epoch, report.cycle);
                    self.plant_in_report(&mut report);
                    if let Some(mut ack) = coordinator.answer(now, *report)? {
                        self.plant_in_answer(&mut ack, coordinator);
                        // The leader ignores a report that repeats an earlier one or was overtaken.
                        if ack.coordinator_term == coordinator.state().epoch() && position > self.heard {
                            (self.heard, self.heard_at) = (position, now);
                        }
                        self.send(now, || Message::Answer(position, Box::new(ack.clone())));
                    }
                }
                // The connection of an earlier process is gone.
                Message::Answer((epoch, _), _) if epoch != self.latest.0 || self.status.is_frozen => {}
                Message::Answer((_, cycle), ack) => changed |= self.receive(world, cycle, *ack),
            }
        }
        while let Some(bytes) = self.page_cache.pop(now) {
            self.disk.assignments = Some(bytes);
        }
        let Some(control) = world.shard(self.index).filter(|_| !self.status.is_frozen) else {
            self.reload_at.take_if(|_| !self.status.is_frozen);
            return Ok(());
        };
        if let Some(epoch) = control.wanted_epoch() {
            self.raised_epochs += 1;
            self.disk.epoch = self.disk.epoch.max(epoch);
            self.crash(world);
            return self.start(world);
        }
        if self.reload_at.is_some_and(|at| at <= now) {
            self.load_policy(now, control);
            changed = true;
        }
        changed |= self.write(now, control);
        self.has_looked |= self.earliest_report <= now;
        if self.next_report <= now || (self.earliest_report <= now && control.is_coordinator_report_due()) {
            let report = self.report(now, control);
            self.status.is_recovering = report.recovering;
            let lent = report.open_transfers.iter().filter(|transfer| transfer.role() == Role::Donor);
            self.status.lent = lent.map(|transfer| transfer.machine_ids.len()).sum();
            let borrowed = report.open_transfers.iter().filter(|transfer| transfer.role() == Role::Recipient);
            self.status.borrowed = borrowed.flat_map(|transfer| transfer.machine_ids.clone()).collect();
            self.status.moved_clusters =
                report.moved_clusters.iter().map(|one| index_of(&one.cluster_id)).collect();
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

    /// Returns whether the answer may have given the core something to do.
    fn receive(&mut self, world: &mut World, cycle: i64, mut ack: ReportAck) -> bool {
        let now = world.now();
        self.highest_term = self.highest_term.max(ack.coordinator_term);
        self.plant_on_receipt(&mut ack);
        let mut parts = describe(&ack);
        if !ack.coordinator_group.is_empty() {
            self.disk.coordinator_group.clone_from(&ack.coordinator_group);
        }
        if cycle == self.latest.1 {
            let refused_since = self.status.refused_since;
            // The shard ignores a deposed leader.
            if ack.coordinator_term == self.highest_term {
                self.status.refused_since = (!ack.acknowledged).then(|| refused_since.unwrap_or(now));
            }
            parts.extend((ack.acknowledged && refused_since.is_some()).then(|| "acceptance".to_owned()));
            self.status.has_set |= ack.assignment.is_some();
            self.restored_loans += usize::from(!ack.restored_transfers.is_empty());
            self.earliest_report = self.earliest_report.min(now.after(REPORT_GAP));
            if ack.more {
                self.next_report = self.next_report.min(now.after(REPORT_GAP));
            }
        }
        if !parts.is_empty() {
            let text =
                format!("{} gets from leader {}: {}", self.name(), ack.coordinator_term, parts.join(", "));
            world.note(None, text);
        }
        if let Some(control) = world.shard(self.index) {
            control.handle(now, Input::CoordinatorAnswer { cycle, answer: Box::new(ack) });
        }
        !parts.is_empty()
    }

    /// Returns whether a write was completed.
    fn write(&mut self, now: UnixNanos, control: &mut Control) -> bool {
        let mut written = false;
        if let Some(Write { version, bytes, .. }) = self.writing.take_if(|write| write.done_at <= now) {
            written = now >= self.disk_full_until;
            if !written {
                control.handle(now, Input::OwnershipWriteFailed);
            } else if self.bug == Some(Bug::AckBeforePersist) {
                self.page_cache.set(now.after(WRITE_BACK), bytes);
            } else {
                self.disk.assignments = Some(bytes);
            }
            if written {
                self.writes += 1;
                control.handle(now, Input::OwnershipWritten(version));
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

/// The content of an answer, for the timeline.
fn describe(ack: &ReportAck) -> Vec<String> {
    let set = ack.assignment.iter().map(|set| {
        let domains: Vec<_> = set.domains.iter().map(|domain| &domain.topology_value).collect();
        let slices: Vec<_> = set.quotas.iter().map(|slice| slice.limit).collect();
        format!("set {} with {domains:?} and slices {slices:?}", set.revision)
    });
    let instructions = ack.instructions.iter().map(|one| one.instruction_id.clone());
    let owners = ack.cluster_owners.iter().map(|one| {
        format!("{} belongs to {} in generation {}", one.cluster_id, one.shard_id, one.generation)
    });
    let restored = ack
        .restored_transfers
        .iter()
        .map(|one| format!("{} as {:?} of {:?}", one.transfer_id, one.role(), one.machine_ids));
    let refusal = (!ack.acknowledged).then(|| "a refusal".to_owned());
    set.chain(instructions).chain(owners).chain(restored).chain(refusal).collect()
}
