//! Plays the incidents of a drill, and checks that only one process of a shard acts.

use std::time::Duration;

use anyhow::Result;
use bigfleet_cluster_sim::{Attempt, Lie, Rng};
use bigfleet_coordinator::state::State;
use bigfleet_types::UnixNanos;

use super::{Run, Task};
use crate::checks::{Rule, Violation};
use crate::coordinator::{Coordinator, EMPTY_GROUP};
use crate::drill::Incident;
use crate::link::{Link, REPORT_INTERVAL};
use crate::scenario::{Action, index_of, seconds};

const NOTICE: Duration = Duration::from_secs(120);
const LEASE: Duration = Duration::from_secs(15);
/// The longest time that a call takes to reach the provider.
const SLOWEST_CALL: Duration = Duration::from_secs(4);

impl Run<'_> {
    pub(super) fn begin(&mut self, incident: Incident) -> Result<()> {
        let now = self.world.now();
        self.world.note(None, format!("{incident:?}"));
        match incident {
            Incident::LoseDisk { shard, seconds: down } => {
                self.count("lost disks");
                self.checks.lost_disks.insert(shard);
                self.links[shard].lose_disk(&mut self.world);
                self.tasks.set(now.after(seconds(down)), Task::StartShard(shard));
            }
            Incident::Freeze { shard, seconds: time } => self.freeze(shard, seconds(time)),
            Incident::Twin { shard, seconds: time, ahead } => {
                self.start_twin(shard, seconds(time), seconds(ahead))?
            }
            Incident::EmptyCoordinator { seconds: time } => {
                self.count("empty coordinators");
                self.coordinator = Coordinator::start(now, State::default(), Rng::new(self.rng.bits()))?;
                (self.coordinator.group, self.admin.awaits_restore) = (EMPTY_GROUP, true);
                self.tasks.set(now.after(seconds(time)), Task::Act(Action::Restore { trust_shards: true }));
            }
            Incident::Move { cluster, shard } => {
                self.count("moves");
                self.expect_move(cluster, shard);
                self.admin.move_cluster(now, cluster, shard);
            }
            Incident::Repoint { cluster, shard } => {
                self.count("repointed operators");
                self.expect_move(cluster, shard);
                self.checks.repoint(&self.world, cluster);
                self.world.point_operator(cluster, shard);
            }
            Incident::SetPolicy(policy) => {
                self.count("policy changes");
                self.checks.set_policy(&self.world, policy);
                let file = policy.file(self.drill.scenario.shards)?;
                self.links.iter_mut().for_each(|link| link.set_policy(now, file.clone()));
            }
            Incident::Lie { lie, seconds: time } => {
                self.count("lies");
                self.world.tell_lie(Some(lie));
                self.are_lists_wrong = matches!(lie, Lie::EmptyList | Lie::PartialList | Lie::StaleList);
                self.checks.has_wrong_lists |= self.are_lists_wrong;
                if self.are_lists_wrong {
                    self.count("wrong lists");
                }
                self.tasks.set(now.after(seconds(time)), Task::EndLie);
            }
            Incident::LoseStore => {
                self.count("lost stores");
                self.world.lose_provider_store();
            }
            Incident::Duplicate { cluster, seconds: time } => {
                self.count("duplicate clusters");
                self.world.start_duplicate(self.drill.clusters, cluster);
                self.tasks.set(now.after(seconds(time)), Task::StopDuplicate);
            }
            Incident::Interrupt { cluster, has_notice } => self.interrupt(cluster, has_notice),
            Incident::Runaway { cluster, pods } => {
                if pods > 0 {
                    self.count("runaways");
                }
                self.checks.scale(&self.world, cluster, true, pods);
                self.world.kubectl(cluster, &format!("scale deployment runaway --replicas={pods}"))?;
            }
        }
        Ok(())
    }

    fn interrupt(&mut self, cluster: usize, has_notice: bool) {
        let Some(node) = self.checks.interrupt(&self.world, cluster) else { return };
        self.count("interruptions");
        if has_notice {
            self.count("notices");
            self.world.announce_interruption(&node);
        }
        self.tasks.set(
            self.world.now().after(if has_notice { NOTICE } else { Duration::ZERO }),
            Task::LoseHost(node),
        );
    }

    fn expect_move(&mut self, cluster: usize, shard: usize) {
        self.checks.expect_move(cluster, shard);
        self.checks.review_buyers(&self.world);
    }

    fn freeze(&mut self, shard: usize, time: Duration) {
        let (now, link) = (self.world.now(), &mut self.links[shard]);
        if self.world.shard(shard).is_some() && !link.status.is_frozen {
            link.freeze(&mut self.world, true);
            let end = Task::EndFreeze { shard, epoch: link.epoch(), wakes_at: now.after(time) };
            self.tasks.set(now.after(time.min(LEASE)), end);
        }
    }

    pub(super) fn end_freeze(&mut self, shard: usize, epoch: i64, wakes_at: UnixNanos) -> Result<()> {
        let link = &mut self.links[shard];
        if !link.status.is_frozen || link.epoch() != epoch {
            return Ok(());
        }
        if wakes_at <= self.world.now() {
            link.freeze(&mut self.world, false);
            self.count("short freezes");
        } else {
            link.take_over(&mut self.world, wakes_at)?;
            self.count("takeovers");
        }
        Ok(())
    }

    fn start_twin(&mut self, shard: usize, time: Duration, clock_ahead: Duration) -> Result<()> {
        let index = self.drill.scenario.shards;
        if self.world.shard(index).is_some() {
            return Ok(());
        }
        self.count("twins");
        self.tasks.set(self.world.now().after(time), Task::StopTwin);
        let twin = &mut self.links[index];
        // Two processes that start in the same millisecond have one epoch, and cannot be told apart.
        (twin.shard, twin.clock_ahead, self.may_twin_win) =
            (shard, clock_ahead + Duration::from_millis(1), false);
        twin.start(&mut self.world)
    }

    pub(super) fn stop_twin(&mut self) {
        self.world.note(None, "the twin stops".to_owned());
        self.links[self.drill.scenario.shards].lose_disk(&mut self.world);
    }

    /// A twin gets a set only if its shard has been silent for three report intervals, or if that or the coordinator has lost its data.
    pub(super) fn check_twin(&mut self) -> Result<(), Violation> {
        let twin = &self.links[self.drill.scenario.shards];
        let Some(incumbent) = self.links.get(twin.shard) else { return Ok(()) };
        self.may_twin_win |= self.admin.awaits_restore
            || incumbent.status.is_recovering
            || self.world.now().since(incumbent.heard_at) >= REPORT_INTERVAL * 3;
        let excuses = [(self.may_twin_win, "its shard was silent, or data was lost")];
        Rule::SingleOwner.require_unless("a twin gets no domains", !twin.status.has_set, &excuses, || {
            format!("a twin gets the domains of s{}, which still reports", twin.shard)
        })
    }

    pub(super) fn check_caller(&self, attempt: &Attempt, epoch: i64) -> Result<(), Violation> {
        let is_caller = |link: &&Link| link.epoch() == epoch && link.shard == index_of(&attempt.shard);
        let refused = self.links.iter().filter(is_caller).find_map(|link| link.status.refused_since);
        Rule::SingleOwner.require(
            "a refused process makes no call",
            refused.is_none_or(|at| self.world.now().since(at) <= SLOWEST_CALL),
            || {
                format!(
                    "a refused process of {} calls {:?} for {}",
                    attempt.shard, attempt.call, attempt.machine
                )
            },
        )
    }
}
