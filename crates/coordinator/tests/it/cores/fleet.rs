//! A state, a leader, and shards that do only what a test tells them.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_coordinator::leader::{Answer, Config, Event, Leader, Report};
use bigfleet_coordinator::state::command::{
    AssignDomains, BeginLeadership, MoveQuota, RemoveShard, UnassignDomains,
};
use bigfleet_coordinator::state::{Applied, Command, Refusal, State};
use bigfleet_proto::v1alpha1::instruct_ack::Outcome;
use bigfleet_proto::v1alpha1::open_transfer::{Role, State as TransferState};
use bigfleet_proto::v1alpha1::{
    AssignmentSet, CapacityType, InstructAck, OpenTransfer, PoolCount, QuotaAllocation, QuotaUsage,
    ReportAck, Resources, ShardReport, ShardSummary, Shortfall, TopologyDomain,
};
use bigfleet_types::UnixNanos;

pub(super) const RACK: &str = "topology.kubernetes.io/rack";
pub(super) const ZONE: &str = "topology.kubernetes.io/zone";
pub(super) const START: UnixNanos = UnixNanos(1_800_000_000_000_000_000);

pub(super) fn domains(key: &str, values: &[&str]) -> Vec<TopologyDomain> {
    values.iter().map(|value| TopologyDomain { key: key.into(), value: (*value).into() }).collect()
}

pub(super) fn assign(shard: &str, key: &str, values: &[&str]) -> Command {
    Command::AssignDomains(AssignDomains { shard: shard.into(), domains: domains(key, values), force: false })
}

pub(super) fn unassign(key: &str, values: &[&str], force: bool) -> Command {
    Command::UnassignDomains(UnassignDomains { domains: domains(key, values), force })
}

pub(super) fn remove(shard: &str) -> Command {
    Command::RemoveShard(RemoveShard { shard: shard.into() })
}

pub(super) fn set_quota(slices: &[(&str, i32)]) -> Command {
    let per_shard = slices.iter().map(|(shard, slice)| ((*shard).to_owned(), *slice)).collect();
    Command::SetQuota(QuotaAllocation { provider: "p".into(), region: "eu".into(), per_shard })
}

pub(super) fn move_quota(from: &str, to: &str, count: i32) -> Command {
    let (provider, region, from, to) = ("p".into(), "eu".into(), from.into(), to.into());
    Command::MoveQuota(MoveQuota { provider, region, from, to, count, expected_from_limit: None })
}

pub(super) fn cpus(count: i32) -> Option<Resources> {
    Some(Resources { resources: [("cpu".to_owned(), count.to_string())].into() })
}

/// On-demand machines with 4 CPUs.
pub(super) fn pool(instance_type: &str, idle: i32) -> PoolCount {
    PoolCount {
        instance_type: instance_type.into(),
        zone: "z1".into(),
        region: "eu".into(),
        capacity_type: CapacityType::OnDemand.into(),
        allocatable: cpus(4),
        idle,
        ..PoolCount::default()
    }
}

/// An old shortfall of pods with one CPU.
pub(super) fn shortfall(cpu: i32) -> Shortfall {
    Shortfall { deficit: cpus(cpu), min_unit: cpus(1), priority: 100, age_cycles: 20, ..Shortfall::default() }
}

pub(super) fn transfer(id: &str, peer: &str, state: TransferState, machines: &[&str]) -> OpenTransfer {
    OpenTransfer {
        transfer_id: id.into(),
        role: if state == TransferState::Adopted { Role::Recipient } else { Role::Donor }.into(),
        machine_ids: machines.iter().map(|id| (*id).to_owned()).collect(),
        peer_shard_id: peer.into(),
        state: state.into(),
    }
}

pub(super) fn ids(ack: &ReportAck) -> Vec<&str> {
    ack.instructions.iter().map(|instruction| instruction.instruction_id.as_str()).collect()
}

#[derive(Default)]
pub(super) struct Shard {
    /// What its next report says.
    pub(super) report: ShardReport,
    pub(super) set: AssignmentSet,
    /// Of its one slice.
    pub(super) used: i32,
}

impl Shard {
    pub(super) fn pools(&mut self) -> &mut Vec<PoolCount> {
        &mut self.report.summary.get_or_insert_default().pools
    }

    pub(super) fn acknowledge(&mut self, id: &str, outcome: Outcome) {
        let ack =
            InstructAck { instruction_id: id.into(), outcome: outcome.into(), ..InstructAck::default() };
        self.report.instruction_acks.push(ack);
    }
}

pub(super) struct Fleet {
    pub(super) state: State,
    pub(super) leader: Leader,
    pub(super) now: UnixNanos,
    pub(super) shards: BTreeMap<String, Shard>,
    /// Commands that were committed.
    pub(super) commits: usize,
}

impl Fleet {
    /// Shards that have not reported yet.
    pub(super) fn new(ids: &[&str], restricted: bool) -> Self {
        let shard = |id: &&str| {
            let summary =
                Some(ShardSummary { provider_address: "provider:1".into(), ..ShardSummary::default() });
            let (shard_id, shard_epoch, capabilities) = ((*id).to_owned(), 1, 7);
            let report = ShardReport {
                shard_id,
                shard_epoch,
                capabilities,
                restricted,
                summary,
                ..Default::default()
            };
            ((*id).to_owned(), Shard { report, ..Shard::default() })
        };
        let (state, leader) = (State::default(), Leader::new(Config::default(), 0, START));
        let mut fleet =
            Self { state, leader, now: START, shards: ids.iter().map(shard).collect(), commits: 0 };
        fleet.change_leader();
        fleet
    }

    /// Registered shards that wait for domains.
    pub(super) fn of(ids: &[&str]) -> Self {
        let mut fleet = Self::new(ids, true);
        fleet.settle();
        fleet
    }

    pub(super) fn shard(&mut self, id: &str) -> &mut Shard {
        self.shards.get_mut(id).unwrap()
    }

    pub(super) fn try_commit(&mut self, command: &Command) -> Result<Applied, Refusal> {
        let entry = command.to_entry(self.now)?;
        self.commits += 1;
        self.state.apply(&entry).unwrap()
    }

    #[track_caller]
    pub(super) fn commit(&mut self, command: Command) -> Applied {
        self.try_commit(&command).unwrap()
    }

    pub(super) fn change_leader(&mut self) {
        self.commit(Command::BeginLeadership(BeginLeadership::default()));
        self.leader = Leader::new(Config::default(), self.state.epoch(), self.now);
    }

    pub(super) fn restore(&mut self, backup: &[u8]) {
        self.wait(5);
        self.state = State::load(backup).unwrap();
        self.state.restore(self.now);
        self.change_leader();
    }

    pub(super) fn wait(&mut self, seconds: u64) {
        self.now = self.now.after(Duration::from_secs(seconds));
    }

    /// Handles a report as the service does.
    pub(super) fn deliver(&mut self, report: ShardReport) -> Answer {
        let report = Report::validate(report).unwrap();
        if let Some(command) = report.registration(&self.state) {
            self.commit(command);
        }
        let answer = self.leader.report(&self.state, self.now, report).unwrap();
        for command in &answer.commands {
            self.commit(command.clone());
        }
        answer
    }

    pub(super) fn next_report(&mut self, id: &str) -> ShardReport {
        let Shard { report, set, used } = self.shard(id);
        report.cycle += 1;
        report.quota_usage =
            set.quotas.iter().map(|slice| QuotaUsage { slice: Some(slice.clone()), used: *used }).collect();
        let next = report.clone();
        report.instruction_acks.clear();
        next
    }

    /// The shard reports, and stores the epoch and set of the answer.
    pub(super) fn report(&mut self, id: &str) -> ReportAck {
        let report = self.next_report(id);
        let ack = self.deliver(report).ack;
        let Shard { report, set, .. } = self.shard(id);
        if report.capabilities != 0 && ack.coordinator_term >= report.coordinator_term {
            report.coordinator_term = ack.coordinator_term;
            if let Some(new) = &ack.assignment {
                set.clone_from(new);
                report.assignment_revision = new.revision;
                report.restricted |= new.restricted;
            }
            report.held_assignment = ack.want_assignment.then(|| set.clone());
        }
        ack
    }

    pub(super) fn report_all(&mut self) {
        for id in self.shards.keys().cloned().collect::<Vec<_>>() {
            self.report(&id);
        }
    }

    /// All shards report until nothing changes any more.
    pub(super) fn settle(&mut self) {
        (0..8).for_each(|_| self.report_all());
    }

    /// Lets time pass, with a report of each shard every 10 s.
    pub(super) fn run(&mut self, seconds: u64) {
        for _ in 0..seconds / 10 {
            self.wait(10);
            self.report_all();
        }
    }

    /// Runs a pass, and returns its moves as text.
    pub(super) fn rebalance(&mut self) -> Vec<String> {
        self.leader.take_events();
        for command in self.leader.rebalance(&self.state, self.now) {
            self.commit(command);
        }
        let moves = self.leader.take_events().into_iter().filter_map(|event| match event {
            Event::Moved { tier, from, to, count } => Some(format!("{} {from}>{to} {count}", tier.name())),
            _ => None,
        });
        moves.collect()
    }

    /// The values of the domains in the set on a shard's disk.
    pub(super) fn holds(&self, id: &str) -> Vec<&str> {
        self.shards[id].set.domains.iter().map(|domain| domain.topology_value.as_str()).collect()
    }

    /// The reason why a domain is withheld or not released yet.
    pub(super) fn reason(&self, key: &str, value: &str) -> String {
        self.state.domain(key, value).unwrap().reason
    }

    /// Limit and incoming quota of each slice.
    pub(super) fn slices(&self) -> Vec<(i32, i32)> {
        self.leader.quotas(&self.state).iter().map(|slice| (slice.limit, slice.incoming)).collect()
    }

    /// Whether a shard would act on an unbound machine with these labels, by the set on its disk.
    pub(super) fn acts_on(&self, id: &str, labels: &[(&str, &str)]) -> bool {
        let Shard { report, set, .. } = &self.shards[id];
        let verdict = set.domain_keys.iter().find_map(|key| {
            let value = labels.iter().find(|(label, _)| label == key)?.1;
            let mut lists = [(&set.domains, true), (&set.excluded_domains, false)].into_iter();
            lists.find(|(list, _)| list.iter().any(|d| d.topology_key == *key && d.topology_value == value))
        });
        !report.restricted || verdict.is_some_and(|(_, owned)| owned)
    }
}
