//! The administrator: sets the fleet up, moves racks, quota and clusters, takes backups and restores them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, Result};
use bigfleet_cluster_sim::Rng;
use bigfleet_coordinator::state::command::{AssignDomains, MoveQuota, UnassignDomains};
use bigfleet_coordinator::state::{Command, State};
use bigfleet_proto::v1alpha1::accept_assignments_request::Source;
use bigfleet_proto::v1alpha1::{QuotaAllocation, TopologyDomain};
use bigfleet_types::{UnixNanos, keys};

use crate::coordinator::Coordinator;
use crate::scenario::{Action, Bug, Scenario, cluster_id, shard_id};

pub(crate) const RACK: &str = "topology.kubernetes.io/rack";
const PROVIDER: &str = "sim";
const REGION: &str = "eu";
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) fn rack_name(index: usize) -> String {
    format!("r{index}")
}

fn assign(shard: usize, key: &str, value: String) -> Command {
    let domains = vec![TopologyDomain { key: key.to_owned(), value }];
    Command::AssignDomains(AssignDomains { shard: shard_id(shard), domains, force: false })
}

fn set_quota(slices: impl IntoIterator<Item = i32>) -> Command {
    let per_shard = (0..).map(shard_id).zip(slices).collect();
    Command::SetQuota(QuotaAllocation { provider: PROVIDER.to_owned(), region: REGION.to_owned(), per_shard })
}

/// The sum of the slices, with the quota that is on its way between them.
pub(crate) fn total_quota(coordinator: &Coordinator) -> i32 {
    coordinator.leader.quotas(coordinator.state()).iter().map(|slice| slice.limit + slice.incoming).sum()
}

pub(crate) struct Admin<'a> {
    scenario: &'a Scenario,
    backup: Option<Vec<u8>>,
    /// Whose assignments to accept after a restore.
    source: Source,
    /// The quota that the administrator has given out.
    pub(crate) quota: i32,
    /// The most hosts that the administrator has ever allowed.
    peak_quota: i32,
    /// Machines may have changed the slice that they count against, so the fleet may exceed the sum of its slices.
    pub(crate) has_moved_domains: bool,
    pub(crate) has_restored: bool,
    /// By cluster: the shard to which it was last told to move.
    pub(crate) destinations: BTreeMap<usize, usize>,
    /// Those that are not adopted yet.
    moving: BTreeSet<usize>,
    next_poll: UnixNanos,
    /// The coordinator has lost its data. Nothing is ordered until the restore.
    pub(crate) awaits_restore: bool,
}

impl<'a> Admin<'a> {
    pub(crate) fn new(scenario: &'a Scenario) -> Self {
        Self {
            scenario,
            backup: None,
            source: Source::Shards,
            quota: 0,
            peak_quota: 0,
            has_moved_domains: false,
            has_restored: false,
            destinations: BTreeMap::new(),
            moving: BTreeSet::new(),
            next_poll: UnixNanos(0),
            awaits_restore: false,
        }
    }

    pub(crate) fn most_hosts(&self) -> usize {
        usize::try_from(self.peak_quota)
            .ok()
            .filter(|_| !self.scenario.slices.is_empty())
            .unwrap_or(usize::MAX)
    }

    pub(crate) fn is_set_up(&self) -> bool {
        self.backup.is_some()
    }

    /// Does what waits for the shards' reports: the first assignments, and accepting those after a restore.
    pub(crate) fn step(&mut self, now: UnixNanos, coordinator: &mut Coordinator) -> Result<()> {
        let Scenario { shards, racks, nested, slices, .. } = self.scenario;
        if coordinator.state().is_held() {
            let (leader, state) = coordinator.parts();
            let is_complete = leader.drift(state).iter().all(|shard| shard.reported);
            // Every shard is in the backup, so force is safe once all have reported.
            let Ok(commands) = leader.accept_assignments(state, self.source, is_complete) else {
                return Ok(());
            };
            commands.iter().try_for_each(|command| coordinator.commit(now, command).map(drop))?;
            self.recount(coordinator);
            // A rack that was between two shards at the time of the loss has no owner now.
            return self.assign_unowned(now, coordinator);
        }
        if !self.is_set_up() && coordinator.state().counts().shards == *shards {
            coordinator.commit(now, &set_quota(slices.iter().copied()))?;
            self.recount(coordinator);
            if *nested {
                coordinator.commit(now, &assign(0, keys::ZONE, "zone-a".to_owned()))?;
            }
            for rack in (0..racks.len()).filter(|rack| !nested || rack % shards != 0) {
                coordinator.commit(now, &assign(rack % shards, RACK, rack_name(rack)))?;
            }
            self.backup = Some(coordinator.state().snapshot());
        }
        Ok(())
    }

    fn assign_unowned(&self, now: UnixNanos, coordinator: &mut Coordinator) -> Result<()> {
        let Scenario { shards, racks, nested, .. } = self.scenario;
        // The state refuses those that have an owner.
        let racks =
            (0..racks.len()).filter(|_| !nested).map(|rack| assign(rack % shards, RACK, rack_name(rack)));
        let zone = nested.then(|| assign(0, keys::ZONE, "zone-a".to_owned()));
        racks.chain(zone).try_for_each(|command| coordinator.commit(now, &command).map(drop))
    }

    pub(crate) fn move_cluster(&mut self, now: UnixNanos, cluster: usize, shard: usize) {
        self.destinations.insert(cluster, shard);
        self.moving.insert(cluster);
        self.next_poll = now;
    }

    /// Repeats each order until the new shard has adopted the cluster, as `ctl move-cluster` does.
    pub(crate) fn poll_moves(&mut self, now: UnixNanos, coordinator: &mut Coordinator) -> Result<()> {
        if now < self.next_poll || self.awaits_restore {
            return Ok(());
        }
        self.next_poll = now.after(POLL_INTERVAL);
        for at in self.moving.clone() {
            let (cluster, shard) = (cluster_id(at), shard_id(self.destinations[&at]));
            let (leader, state) = coordinator.parts();
            let Ok(commands) = leader.move_cluster(state, &cluster, &shard) else { continue };
            commands.iter().try_for_each(|command| coordinator.commit(now, command).map(drop))?;
            if let Some(("operator" | "done", _)) =
                coordinator.leader.move_step(coordinator.state(), &cluster)
            {
                self.moving.remove(&at);
            }
        }
        Ok(())
    }

    fn recount(&mut self, coordinator: &Coordinator) {
        self.quota = total_quota(coordinator);
        self.peak_quota = self.peak_quota.max(self.quota);
    }

    pub(crate) fn act(
        &mut self,
        now: UnixNanos,
        action: Action,
        coordinator: &mut Coordinator,
        rng: &mut Rng,
    ) -> Result<()> {
        self.awaits_restore &= !matches!(action, Action::Restore { .. });
        match action {
            _ if self.awaits_restore => {}
            Action::HandOver { rack, shard } => {
                self.has_moved_domains = true;
                let domains = vec![TopologyDomain { key: RACK.to_owned(), value: rack_name(rack) }];
                let force = self.scenario.bug == Some(Bug::SkipRelease);
                coordinator.commit(now, &Command::UnassignDomains(UnassignDomains { domains, force }))?;
                coordinator.commit(now, &assign(shard, RACK, rack_name(rack)))?;
            }
            Action::MoveQuota { shard } => {
                let (from, to) = (shard_id(shard), shard_id((shard + 1) % self.scenario.shards));
                let (provider, region) = (PROVIDER.to_owned(), REGION.to_owned());
                let step = MoveQuota { provider, region, from, to, count: 1, expected_from_limit: None };
                coordinator.commit(now, &Command::MoveQuota(step))?;
            }
            Action::RaiseQuota { shard } => {
                let slices = coordinator.leader.quotas(coordinator.state());
                // Setting the slices would cancel a pending move.
                if slices.iter().all(|slice| slice.incoming == 0) {
                    let raised =
                        slices.iter().enumerate().map(|(at, slice)| slice.limit + i32::from(at == shard));
                    coordinator.commit(now, &set_quota(raised))?;
                    // It adds a host also when a restore has left another shard above its slice.
                    self.peak_quota += 1;
                    self.recount(coordinator);
                }
            }
            Action::AbortTransfer => {
                let (leader, state) = coordinator.parts();
                let transfers = leader.transfers(state, now);
                if let Some(transfer) = transfers.get(rng.index(transfers.len())) {
                    // A recalled machine that is bound counts against the borrower's slice from then on.
                    self.has_moved_domains |=
                        leader.abort_transfer(state, now, &transfer.transfer_id, false).is_ok();
                }
            }
            Action::Backup => self.backup = Some(coordinator.state().snapshot()),
            Action::Restore { trust_shards } => {
                let mut state = State::load(self.backup.as_deref().context("there is no backup")?)?;
                state.restore(now);
                *coordinator = Coordinator::start(now, state, Rng::new(rng.bits()))?;
                self.source = if trust_shards { Source::Shards } else { Source::Coordinator };
                self.has_restored = true;
                self.has_moved_domains |= !trust_shards || self.scenario.nested;
                self.quota = total_quota(coordinator);
            }
            _ => {}
        }
        Ok(())
    }

    /// Plants [`Bug::QuotaCreditedTwice`] in a committed command.
    pub(crate) fn tamper(
        &self,
        now: UnixNanos,
        command: &Command,
        coordinator: &mut Coordinator,
    ) -> Result<()> {
        if let (Command::MoveQuota(step), Some(Bug::QuotaCreditedTwice)) = (command, self.scenario.bug) {
            let slices = coordinator.leader.quotas(coordinator.state());
            let credit = |id: &str| if id == step.to { step.count } else { 0 };
            let credited = slices.iter().map(|slice| slice.limit + slice.incoming + credit(&slice.shard_id));
            coordinator.commit(now, &set_quota(credited))?;
        }
        Ok(())
    }
}
