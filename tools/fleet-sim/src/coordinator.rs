//! Three replicas of the state machine on one committed log, and their leaders. Raft itself has its own tests.

use std::time::Duration;

use anyhow::{Result, ensure};
use bigfleet_cluster_sim::{Rng, Timers};
use bigfleet_coordinator::leader::{Config, Event, Leader, Report};
use bigfleet_coordinator::state::command::BeginLeadership;
use bigfleet_coordinator::state::{Command, State};
use bigfleet_proto::v1alpha1::{ReportAck, ShardReport};
use bigfleet_types::UnixNanos;

/// The id of the group that starts when all replicas have lost their data.
pub(crate) const EMPTY_GROUP: &str = "empty";

/// The production timers, shortened for a report every 5 s.
fn config() -> Config {
    let mut config = Config::default();
    [
        config.rebalance_interval,
        config.cooldown,
        config.grace,
        config.min_age,
        config.drain_age,
        config.suspect_after,
    ] = [10, 30, 15, 10, 40, 15].map(Duration::from_secs);
    config
}

#[derive(Clone, Default)]
struct Replica {
    state: State,
    /// How many entries of the log it has applied.
    applied: usize,
}

/// A leader that has lost its quorum and not noticed. Nothing that it proposes is committed.
struct Deposed {
    leader: Leader,
    state: State,
    until: UnixNanos,
}

pub(crate) struct Coordinator {
    log: Vec<Vec<u8>>,
    /// The first one leads.
    replicas: [Replica; 3],
    pub(crate) leader: Leader,
    /// The id of the group, which a restore keeps.
    pub(crate) group: &'static str,
    deposed: Option<Deposed>,
    /// The leader's proposals, which may overtake each other.
    proposals: Timers<Command>,
    next_pass: UnixNanos,
    rng: Rng,
}

impl Coordinator {
    pub(crate) fn start(now: UnixNanos, state: State, rng: Rng) -> Result<Self> {
        let replica = Replica { state, applied: 0 };
        let mut this = Self {
            log: Vec::new(),
            replicas: [replica.clone(), replica.clone(), replica],
            leader: Leader::new(config(), 0, now),
            group: "first",
            deposed: None,
            proposals: Timers::default(),
            next_pass: now,
            rng,
        };
        this.begin_leadership(now)?;
        Ok(this)
    }

    pub(crate) fn state(&self) -> &State {
        &self.replicas[0].state
    }

    pub(crate) fn parts(&mut self) -> (&mut Leader, &State) {
        (&mut self.leader, &self.replicas[0].state)
    }

    pub(crate) fn commits(&self) -> usize {
        self.log.len()
    }

    /// Returns whether the state accepted the command.
    pub(crate) fn commit(&mut self, now: UnixNanos, command: &Command) -> Result<bool> {
        let entry = command.to_entry(now)?;
        let result = self.replicas[0].state.apply(&entry)?;
        self.log.push(entry);
        self.replicas[0].applied += 1;
        Ok(result.is_ok())
    }

    fn begin_leadership(&mut self, now: UnixNanos) -> Result<Leader> {
        self.commit(now, &Command::BeginLeadership(BeginLeadership::default()))?;
        self.proposals = Timers::default();
        let leader = Leader::new(config(), self.state().epoch(), now);
        Ok(std::mem::replace(&mut self.leader, leader))
    }

    /// A follower restarts from its snapshot, applies the rest of the log and takes over.
    pub(crate) fn change_leader(&mut self, now: UnixNanos, deposed_for: Duration) -> Result<()> {
        self.replicas.swap(0, 1 + self.rng.index(2));
        let [new, others @ ..] = &mut self.replicas;
        new.state = State::load(&new.state.snapshot())?;
        for entry in &self.log[new.applied..] {
            // A refusal was the proposer's result; a follower has nobody to tell.
            let _ = new.state.apply(entry)?;
        }
        new.applied = self.log.len();
        let mut current = others.iter().filter(|other| other.applied == new.applied);
        ensure!(current.all(|other| other.state == new.state), "two replicas differ after the same log");
        let state = new.state.clone();
        self.deposed =
            Some(Deposed { leader: self.begin_leadership(now)?, state, until: now.after(deposed_for) });
        Ok(())
    }

    /// The answer of whichever leader the report reaches. The rules for groups copy those of the gRPC service.
    pub(crate) fn answer(&mut self, now: UnixNanos, report: ShardReport) -> Result<Option<ReportAck>> {
        if !["", self.group].contains(&report.coordinator_group.as_str()) && !self.state().is_held() {
            return Ok(None);
        }
        let highest_term = report.coordinator_term;
        let mut answer = self.answer_as_leader(now, report)?;
        if let Some(ack) =
            answer.as_mut().filter(|ack| ack.acknowledged && ack.coordinator_term >= highest_term)
        {
            self.group.clone_into(&mut ack.coordinator_group);
        }
        Ok(answer)
    }

    fn answer_as_leader(&mut self, now: UnixNanos, report: ShardReport) -> Result<Option<ReportAck>> {
        // Only the leader's lease keeps a shard without a disk from obeying a deposed one, and leases are not simulated.
        let has_fence = !report.recovering;
        let report = Report::validate(report)?;
        if let Some(deposed) =
            self.deposed.as_mut().filter(|deposed| has_fence && now < deposed.until && self.rng.percent(50))
        {
            return Ok(deposed.leader.report(&deposed.state, now, report).ok().map(|answer| answer.ack));
        }
        if let Some(command) = report.registration(self.state()) {
            self.commit(now, &command)?;
        }
        let answer = self.leader.report(&self.replicas[0].state, now, report)?;
        self.propose(now, answer.commands);
        Ok(Some(answer.ack))
    }

    fn propose(&mut self, now: UnixNanos, commands: Vec<Command>) {
        for command in commands {
            let range = if self.rng.percent(10) { 100..=4000 } else { 1..=20 };
            self.proposals.set(now.after(self.rng.millis(range)), command);
        }
    }

    pub(crate) fn next_wake(&self) -> UnixNanos {
        self.proposals.next().map_or(self.next_pass, |at| at.min(self.next_pass))
    }

    /// Commits the proposals that are due and runs the rebalancer. Returns what was committed, and what the leader says.
    pub(crate) fn step(&mut self, now: UnixNanos) -> Result<(Vec<Command>, Vec<Event>)> {
        let mut committed = Vec::new();
        while let Some(command) = self.proposals.pop(now) {
            if self.commit(now, &command)? {
                committed.push(command);
            }
        }
        if self.next_pass <= now {
            self.next_pass = now.after(config().rebalance_interval);
            let commands = self.leader.rebalance(&self.replicas[0].state, now);
            self.propose(now, commands);
            if let Some(deposed) = self.deposed.as_mut().filter(|deposed| now < deposed.until) {
                deposed.leader.rebalance(&deposed.state, now);
            }
        }
        Ok((committed, self.leader.take_events()))
    }
}
