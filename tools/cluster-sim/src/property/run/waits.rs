//! Gives every Pending pod a deadline. Only a machine that seemed to hold that pod can extend it.

use std::time::Duration;

use bigfleet_types::{Attribution, MachineId, UnixNanos};

use super::Run;
use crate::coverage;
use crate::kube::objects::Pod;
use crate::property::offer::{may_await_preemption, seems_to_hold};
use crate::property::pools::Pool;
use crate::property::{Rule, Violation, pools, settled};
use crate::provider::Slot;
use crate::time::seconds;

/// How long a pod may wait although a machine for it can be bought: two rounds of the slowest machines, and a margin.
const WAIT_LIMIT: Duration = seconds(270);
/// The default `--node-failure-timeout`.
const FAILURE_TIMEOUT: Duration = seconds(600);
/// The longest drain of a preempted machine.
const PREEMPTION_GRACE: Duration = seconds(600);
const CHECK_WAITS_EVERY: Duration = seconds(45);
/// A machine that has had no working node for this long is not just booting.
const LONGEST_BOOT: Duration = seconds(90);

/// A time for which a cluster's machine has had no working node.
pub(super) struct Stall {
    cluster: usize,
    machine: MachineId,
    pool: Option<String>,
    from: UnixNanos,
    until: UnixNanos,
}

impl Run {
    fn note_stalls(&mut self) {
        let (world, now) = (&self.world, self.world.now);
        let is_current = |stall: &Stall| now.since(stall.until) < 2 * CHECK_WAITS_EVERY;
        self.stalls.retain(|stall| is_current(stall) || stall.until.since(stall.from) >= LONGEST_BOOT);
        for (at, site) in world.sites.iter().enumerate() {
            let works = |slot: &Slot| {
                let node = slot.joined_node().and_then(|name| site.cluster.nodes.get(name));
                node.is_some_and(|node| node.kubelet_runs && node.is_ready())
            };
            for slot in world.provider.bound_to(at).filter(|slot| !works(slot)) {
                let (machine, pool) =
                    (slot.machine.id.clone(), pools::name_of(world, slot).map(str::to_owned));
                match self
                    .stalls
                    .iter_mut()
                    .find(|one| one.cluster == at && one.machine == machine && is_current(one))
                {
                    Some(stall) => stall.until = now,
                    None => self.stalls.push(Stall { cluster: at, machine, pool, from: now, until: now }),
                }
            }
        }
    }

    /// The machines that seemed to hold a pod and did not come, while it waited or shortly before.
    fn stalled_for<'a>(
        &'a self,
        at: usize,
        pod: &'a Pod,
        since: UnixNanos,
    ) -> impl Iterator<Item = &'a Slot> {
        let stalls = self.stalls.iter().filter(move |stall| {
            stall.cluster == at
                && stall.until.since(stall.from) >= LONGEST_BOOT
                && stall.until.after(WAIT_LIMIT) >= since
        });
        stalls.filter_map(move |stall| {
            let slot = self.world.provider.slots.get(stall.machine.as_str())?;
            let holds_in = |pool| seems_to_hold(&self.world, at, (slot, pool), pod);
            // Any pool may claim a machine whose provider has lost its metadata.
            let pools = Pool::all(&self.world.sites[at].cluster).into_iter().flatten();
            let mut others = pools.filter(|_| slot.machine.attribution == Attribution::default());
            (holds_in(stall.pool.as_deref()) || others.any(|pool| holds_in(Some(pool.name)))).then_some(slot)
        })
    }

    pub(super) fn check_waits(&mut self) -> Result<(), Violation> {
        let now = self.world.now;
        // The deadlines begin again when a pause ends.
        if now < self.next_wait_check || self.monitor.paused_since.is_some() {
            return Ok(());
        }
        self.next_wait_check = now.after(CHECK_WAITS_EVERY);
        self.note_stalls();
        let mut before = std::mem::take(&mut self.waits);
        for at in 0..self.world.sites.len() {
            for (name, wait) in settled::needless_waits(&self.world, at, None, Duration::ZERO) {
                let first = before.remove(&(at, name.clone())).unwrap_or(now);
                let since = first.max(self.monitor.down_until).max(self.outage_ends);
                self.judge_wait(at, &self.world.sites[at].cluster.pods[&name], since, &wait.message)?;
                self.waits.insert((at, name), first);
            }
        }
        Ok(())
    }

    fn judge_wait(&self, at: usize, pod: &Pod, since: UnixNanos, message: &str) -> Result<(), Violation> {
        let (world, waited) = (&self.world, self.world.now.since(since));
        let is_late = waited > WAIT_LIMIT;
        let is_within = |extra: &dyn Fn() -> Duration| is_late && waited <= WAIT_LIMIT + extra();
        let stalled = || u32::try_from(self.stalled_for(at, pod, since).count()).unwrap_or(u32::MAX);
        let excuses = [
            // Only its timeout tells a machine that never joins from a slow one, and a back-off follows the second.
            (
                is_within(&|| (FAILURE_TIMEOUT + WAIT_LIMIT) * stalled().min(self.failed_joins)),
                "its machine never joins",
            ),
            // The bootstrap data may differ by pool, so each pool learns a type's taints from its own node.
            (
                is_within(&|| WAIT_LIMIT / 2 * self.monitor.taints_learned(world, at, pod, since)),
                "a round showed a taint",
            ),
            // Each of the fleet's two GPU types may be tried before the other machines are bought.
            (
                is_within(&|| WAIT_LIMIT / 2) && self.monitor.has_awaited_trial(at, pod.name()),
                "a round showed the devices",
            ),
            (
                is_within(&|| PREEMPTION_GRACE)
                    && may_await_preemption(world, at, pod, WAIT_LIMIT + PREEMPTION_GRACE),
                "a pool's last room is for its machine, which is leaving another cluster",
            ),
        ];
        Rule::PodsRun.require("a Pending pod gets its machine in time", !is_late, &excuses, || {
            format!("after {} s, {message}", waited.as_secs())
        })
    }

    pub(super) fn fail_zone(&mut self, zone: &str, time: Duration) -> Result<(), Violation> {
        let (provider, start) = (&self.world.provider, self.world.now);
        self.monitor.disturb_all(start);
        // To a cluster without a node there, or whose machine never joins, a failed zone looks like a slow boot.
        // Buying again before the failure timeout would double every purchase of slow machines.
        let cannot_tell = |at: usize| {
            let is_joining_in_vain =
                self.failed_joins > 0 && provider.bound_to(at).any(|slot| slot.joined_node().is_none());
            !provider.bound_to(at).any(|slot| &*slot.machine.zone == zone)
                || provider.failing_joins > 0
                || is_joining_in_vain
        };
        let cannot_tell = Vec::from_iter((0..self.world.sites.len()).map(cannot_tell));
        self.world.fail_zone(zone);
        self.failed_joins += 1;
        self.outage_ends = start.after(time);
        self.wait(time)?;
        for (at, cannot_tell) in cannot_tell.into_iter().enumerate() {
            self.judge_outage(at, zone, cannot_tell)?;
        }
        self.world.recover_zone(zone);
        self.monitor.disturb_all(self.world.now);
        Ok(())
    }

    /// Checks the pods that still wait at the end of an outage.
    fn judge_outage(&self, at: usize, zone: &str, cannot_tell: bool) -> Result<(), Violation> {
        const CHECK: &str = "no pod waits for a failed zone";
        let (now, pods) = (self.world.now, &self.world.sites[at].cluster.pods);
        let waits = settled::needless_waits(&self.world, at, Some(zone), WAIT_LIMIT);
        // The first machine of each GPU type may be bought in that zone, one after the other.
        let tried = waits.iter().filter(|(name, _)| self.monitor.has_awaited_trial(at, name));
        let tried = Vec::from_iter(tried.map(|(name, _)| pods[name].owner_uid()));
        coverage::judges(Rule::PodsRun, CHECK, &[]);
        for (name, wait) in &waits {
            // A machine may have become available a moment ago.
            let Some(first) = self.waits.get(&(at, name.clone())) else { continue };
            let pod = &pods[name];
            let since = pod.unschedulable_since.unwrap_or(now);
            let awaits_timeout = cannot_tell
                && now.since(since) <= WAIT_LIMIT + FAILURE_TIMEOUT
                && self.stalled_for(at, pod, since).next().is_some();
            let excuses = [
                (awaits_timeout, "its machine looks like a slow one"),
                (tried.contains(&pod.owner_uid()), "two GPU types were tried there"),
                // Until then its pools were full, for example with the machines that never joined.
                (now.since(*first) <= WAIT_LIMIT, "no machine was available until late in the outage"),
            ];
            Rule::PodsRun.require(CHECK, false, &excuses, || wait.message.clone())?;
        }
        Ok(())
    }
}
