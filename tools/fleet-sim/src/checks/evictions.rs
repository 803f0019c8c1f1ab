//! Checks what happens to pods. Each needs a whole machine, so every eviction is a preemption.

use std::time::Duration;

use bigfleet_cluster_sim::{Event, World, coverage};
use bigfleet_types::{MachineState, UnixNanos};

use super::{Checks, DEMAND_LAG, POLICY_LAG, Rule, Violation, machines_of};
use crate::policy::Policy;
use crate::scenario::seconds;

/// The longest time from the decision to preempt until the instruction is sent.
const DISPATCH_LAG: Duration = Duration::from_secs(3);

impl Checks {
    /// Checks what happened in the clusters since the last time.
    pub(crate) fn history(&mut self, world: &World) -> Result<(), Violation> {
        for entry in &world.history()[self.checked..] {
            let cluster = entry.cluster.unwrap_or(0);
            coverage::judges(Rule::NoDefect, "an event is no defect", &[]);
            match &entry.event {
                Event::Instructed { machine, proposal: false } => {
                    self.leaving.entry(machine.clone()).or_insert(world.now());
                }
                Event::Bound { .. } => self.note_waiting(world, Some(cluster)),
                Event::Uncordoned { node } => {
                    if let Some(machine) = world.machine_of(node) {
                        self.leaving.remove(machine.id.as_str());
                        self.preempted.remove(&machine.id);
                        self.uncordoned.insert(machine.id.clone(), world.now());
                    }
                }
                Event::Evicted { node, .. } | Event::Killed { node, .. }
                    if self.interrupted.contains_key(node) => {}
                Event::Evicted { node, .. } => {
                    let why = self.check_preemption(world, cluster, node).err();
                    Rule::NoHarmfulEviction.require(
                        "an eviction is a rightful preemption",
                        why.is_none(),
                        || format!("{}, {}", entry.event, why.unwrap_or_default()),
                    )?;
                }
                Event::Killed { .. } => return Err(Rule::NoHarmfulEviction.broken(entry.event.to_string())),
                Event::Defect(text) => return Err(Rule::NoDefect.broken(text.clone())),
                _ => {}
            }
        }
        self.checked = world.history().len();
        Ok(())
    }

    /// `served` is a cluster with a pod that has waited until now.
    pub(super) fn note_waiting(&mut self, world: &World, served: Option<usize>) {
        let now = world.now();
        for at in 0..self.clusters.len() {
            let limit = self.loosest(now, |policy| policy.rules(at).limit);
            let floor = self.loosest(now, |policy| Some(policy.rules(at).floor));
            let (cluster, is_served) = (&mut self.clusters[at], served == Some(at));
            // The Node of a vanished host stays Ready for a while.
            let hosts = machines_of(world, at).filter(|one| one.state != MachineState::Failed).count();
            let (pods, running) = (cluster.pods.latest.total(), world.running(at).min(hosts));
            if is_served || running < pods.min(limit) {
                cluster.waited = now;
                if running < floor || (is_served && running == floor && floor > 0) {
                    cluster.starved = now;
                }
            }
        }
    }

    /// Whether another cluster has lately waited below its floor, or with a higher priority under the ceilings.
    pub(super) fn may_preempt(&mut self, world: &World, victim: usize) -> bool {
        self.note_waiting(world, None);
        let now = world.now();
        let capped =
            |policy: &Policy, at, priority: i32| priority.min(policy.rules(at).ceiling.unwrap_or(priority));
        self.clusters.iter().enumerate().filter(|(at, _)| *at != victim).any(|(at, other)| {
            let is_higher = |policy| {
                capped(policy, at, other.highest_priority(now))
                    > capped(policy, victim, self.clusters[victim].priority)
            };
            now.since(other.starved) < DEMAND_LAG
                || (now.since(other.waited) < DEMAND_LAG
                    && self.policy.within(now, DEMAND_LAG).any(is_higher))
        })
    }

    fn check_preemption(&mut self, world: &World, cluster: usize, node: &str) -> Result<(), String> {
        if !self.may_preempt(world, cluster) {
            return Err("and no higher priority waits within its limit".to_owned());
        }
        let Some(machine) = world.machine_of(node).filter(|one| self.preempted.insert(one.id.clone())) else {
            return Ok(());
        };
        let ordered = self.leaving.get(machine.id.as_str()).copied().unwrap_or(world.now());
        let floors =
            self.policy.within(ordered, POLICY_LAG).map(|policy| policy.rules(cluster).floor as usize);
        let floor = floors.fold(self.clusters[cluster].fewest_pods(world.now()), Ord::min);
        let left = machines_of(world, cluster)
            .filter(|one| one.state != MachineState::Draining && !self.preempted.contains(&one.id))
            .count();
        if left < floor {
            return Err(format!("which leaves c{cluster} {left} machines, below its floor"));
        }
        self.clusters[cluster].losses.push(ordered);
        self.clusters[cluster].losses.sort_unstable();
        self.check_rate(cluster)
    }

    /// The latest losses may be at most a full bucket and its refill, as far back as the rate has been the same.
    fn check_rate(&self, cluster: usize) -> Result<(), String> {
        let rate = self.policy.latest.rules(cluster).rate;
        let losses = &self.clusters[cluster].losses;
        let (Some((machines, per)), Some(last)) = (rate, losses.last()) else { return Ok(()) };
        let has_rate =
            |at: &&UnixNanos| self.policy.within(**at, POLICY_LAG).all(|p| p.rules(cluster).rate == rate);
        for (count, first) in (1..).zip(losses.iter().rev().take_while(has_rate)) {
            let time = last.since(*first);
            if count > machines && seconds(per) * (count - machines) / machines > time + DISPATCH_LAG {
                return Err(format!(
                    "so c{cluster} loses {count} machines in {time:?}, at {machines} in {per} s"
                ));
            }
        }
        Ok(())
    }
}
