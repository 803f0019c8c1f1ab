//! Scripted demo scenarios. Their claims are checked against what the provider and the shard report, not against
//! what the demo requested.

mod burst;
mod commitment;
mod critical;
mod day;
mod r#move;
mod rebalance;
mod saturate;

use std::collections::BTreeSet;
use std::fmt;
use std::time::{Duration, Instant};

use anyhow::bail;
use bigfleet_proto::v1alpha1::Machine;
use bigfleet_types::MachineState;
use tokio::sync::mpsc;

use super::audit::Entry;
use super::cluster::{Cluster, Tier};
use super::observe;
use super::world::{World, is_bought, state};
use crate::ctl::fleet;

/// How often a scenario polls the condition that it is waiting for.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The rounding tolerance when comparing sums of prices, in dollars.
const CENT_FRACTION: f64 = 1e-6;

/// The available scenarios.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scenario {
    /// Traffic rises and falls, and nodes are consolidated. It plays unless another is chosen, and has no claims.
    Day,
    /// Machines move from one cluster to another.
    Move,
    /// More demand than owned machines.
    Saturate,
    /// High-priority pods preempt batch work when no more machines can be bought.
    Critical,
    /// One shard borrows from another, while the coordinator's leader is killed.
    Rebalance,
    /// Racks and two clouds, of which one fails.
    Burst,
    /// Two clusters share prepaid machines.
    Commitment,
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Day => "day",
            Self::Move => "move",
            Self::Saturate => "saturate",
            Self::Critical => "critical",
            Self::Rebalance => "rebalance",
            Self::Burst => "burst",
            Self::Commitment => "commitment",
        })
    }
}

/// One assertion of a scenario, with the observed result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Claim {
    pub(crate) what: &'static str,
    pub(crate) holds: bool,
    pub(crate) found: String,
}

impl Claim {
    fn new(what: &'static str, holds: bool, found: impl Into<String>) -> Self {
        Self { what, holds, found: found.into() }
    }

    /// A claim that two amounts of dollars are equal.
    fn same_dollars(what: &'static str, one: (&str, f64), other: (&str, f64)) -> Self {
        let found = format!("{} ${:.2}, {} ${:.2}", one.0, one.1, other.0, other.1);
        Self::new(what, (one.1 - other.1).abs() < CENT_FRACTION, found)
    }
}

impl fmt::Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { what, holds, found } = self;
        write!(f, "{} {what}: {found}", if *holds { "holds " } else { "FAILS " })
    }
}

/// The results of a scenario.
#[derive(Debug)]
pub(crate) struct Report {
    pub(crate) scenario: Scenario,
    pub(crate) took: Duration,
    pub(crate) claims: Vec<Claim>,
}

impl Report {
    pub(crate) fn holds(&self) -> bool {
        self.claims.iter().all(|claim| claim.holds)
    }

    /// One line for each claim, followed by a summary.
    pub(crate) fn lines(&self) -> Vec<String> {
        if self.claims.is_empty() {
            return Vec::new();
        }
        let mut lines: Vec<String> = self.claims.iter().map(|claim| format!("claim {claim}")).collect();
        let failed = self.claims.iter().filter(|claim| !claim.holds).count();
        let took = self.took.as_secs_f64();
        lines.push(match failed {
            0 => format!("scenario {} holds: {} claims in {took:.1} s", self.scenario, self.claims.len()),
            n => format!(
                "scenario {} FAILS: {n} of {} claims, in {took:.1} s",
                self.scenario,
                self.claims.len()
            ),
        });
        lines
    }
}

/// Runs a scenario, and sends progress messages to `say`.
///
/// # Errors
/// The scenario could not finish: the fleet is not in a suitable state, `limit` passed, or a call failed. Its
/// claims are then unchecked.
pub(crate) async fn play(
    scenario: Scenario,
    world: &World,
    say: mpsc::UnboundedSender<String>,
    limit: Duration,
) -> anyhow::Result<Report> {
    let began = Instant::now();
    let director = Director { scenario, world, say, began, limit };
    let claims = match scenario {
        Scenario::Rebalance => Box::pin(rebalance::play(&director)).await?,
        _ if world.coordinators().is_some() => {
            bail!("scenario {scenario}: needs a demo with one shard; start one without --scenario rebalance")
        }
        Scenario::Burst => Box::pin(burst::play(&director)).await?,
        _ if world.control_of(super::providers::RACKS).is_some() => {
            bail!("scenario {scenario}: needs a demo with one provider; start one without --scenario burst")
        }
        Scenario::Commitment => commitment::play(&director).await?,
        _ if world.has_commitment() => {
            bail!(
                "scenario {scenario}: needs a demo with list prices; start one without --scenario commitment"
            )
        }
        Scenario::Day => day::play(&director).await.map(|()| Vec::new())?,
        Scenario::Move => r#move::play(&director).await?,
        Scenario::Saturate => saturate::play(&director).await?,
        Scenario::Critical => critical::play(&director).await?,
    };
    Ok(Report { scenario, took: began.elapsed(), claims })
}

/// The context and helpers of a running scenario.
struct Director<'a> {
    scenario: Scenario,
    world: &'a World,
    say: mpsc::UnboundedSender<String>,
    began: Instant,
    limit: Duration,
}

impl Director<'_> {
    /// Sends a progress message.
    fn say(&self, what: impl fmt::Display) {
        // The scenario continues even if the receiver is gone.
        let _ = self.say.send(format!("scenario {}: {what}", self.scenario));
    }

    /// Polls until `there` returns a value. `missing` describes the current state, which is reported whenever
    /// it changes.
    async fn wait<T>(
        &self,
        what: &str,
        mut there: impl FnMut() -> Option<T>,
        missing: impl Fn() -> String,
    ) -> anyhow::Result<T> {
        self.say(format!("waiting until {what}"));
        let mut told = String::new();
        loop {
            if let Some(found) = there() {
                return Ok(found);
            }
            let lack = missing();
            self.check_time(&format!("{what}; {lack}"))?;
            if lack != told {
                self.say(format!("  {lack}"));
                told = lack;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Polls until `holds`, without a message.
    async fn until(&self, what: &str, holds: impl Fn() -> bool) -> anyhow::Result<()> {
        while !holds() {
            self.check_time(what)?;
            tokio::time::sleep(LOOK_EVERY).await;
        }
        Ok(())
    }

    /// Scales a Deployment, and says so.
    fn scale(&self, cluster: &Cluster, tier: Tier, level: u32) -> anyhow::Result<()> {
        cluster.set_level(tier, level).map(|told| self.say(told))
    }

    /// The shard's hourly cost, once it equals `listed` or the scenario's time is up. The shard's gauges are those
    /// of its last cycle, so they can lag by up to --cycle-interval.
    async fn dollars_told_by_shard(&self, listed: f64) -> anyhow::Result<f64> {
        loop {
            let told = self.world.dollars_told_by_shard().await?;
            if (told - listed).abs() < CENT_FRACTION || self.began.elapsed() >= self.limit {
                return Ok(told);
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Fails if the scenario has timed out. `what` is the condition that it was waiting for.
    fn check_time(&self, what: &str) -> anyhow::Result<()> {
        if self.began.elapsed() >= self.limit {
            let seconds = self.limit.as_secs_f64();
            bail!("scenario {}: not within {seconds} s (--scenario-timeout): {what}", self.scenario);
        }
        Ok(())
    }

    /// Waits until every pod is running and no machine is in a transitional state.
    async fn rest(&self) -> anyhow::Result<()> {
        let world = self.world;
        let running = || format!("running: {}", observe::pods(world));
        self.wait("every pod runs and the fleet is at rest", || world.at_rest().then_some(()), running).await
    }

    /// Restores the initial demand, and waits until it runs on as few owned machines as possible.
    async fn start_on_owned_machines(&self) -> anyhow::Result<()> {
        let world = self.world;
        world.reset()?;
        self.rest().await?;
        let owned = world.machines().iter().filter(|m| !is_bought(m)).count();
        let needed: usize = world.clusters().iter().map(Cluster::nodes_needed).sum();
        if needed > owned {
            bail!(
                "scenario {}: starts on {needed} owned machines, and there are {owned}; raise --onprem",
                self.scenario
            );
        }
        let bought = || {
            let machines = world.machines();
            machines.iter().filter(|m| is_bought(m) && state(m) != Some(MachineState::Speculative)).count()
        };
        let done = || (bought() == 0 && world.is_consolidated()).then_some(());
        if done().is_none() {
            self.wait("the spare nodes are gone", done, || format!("{} machines are billed", bought()))
                .await?;
        }
        Ok(())
    }

    /// Lists the provider's machines over gRPC. Fails while the provider is broken.
    async fn list(&self) -> anyhow::Result<Vec<Machine>> {
        self.world.list().await
    }
}

fn count(machines: &[Machine], wanted: MachineState) -> usize {
    machines.iter().filter(|m| state(m) == Some(wanted)).count()
}

/// The ids of the cluster's Configured machines.
fn bound_to(machines: &[Machine], cluster: &str) -> BTreeSet<String> {
    let configured = |m: &&Machine| state(m) == Some(MachineState::Configured) && m.cluster == cluster;
    machines.iter().filter(configured).map(|m| m.id.clone()).collect()
}

/// Whether the audit log shows that `machine` was drained from `from` by an action of kind `drain`, and later
/// bootstrapped for `to`.
fn changed_hands(audit: &[Entry], machine: &str, drain: &str, from: &str, to: &str) -> bool {
    let done = |entry: &Entry, kind: &str, cluster: &str| {
        entry.machine == machine
            && entry.kind == kind
            && entry.cluster == cluster
            && entry.outcome == "success"
    };
    let drained = audit.iter().position(|entry| done(entry, drain, from));
    drained.is_some_and(|at| audit[at..].iter().any(|entry| done(entry, "Bootstrap", to)))
}

/// The hourly cost of the machines in a List at their declared prices, excluding Speculative slots.
fn declared(machines: &[Machine]) -> f64 {
    fleet::dollars_per_hour(machines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_fails_with_one_of_its_claims_and_says_which() {
        let claims = vec![Claim::new("water is wet", true, "wet"), Claim::new("fire is cold", false, "hot")];
        let report = Report { scenario: Scenario::Move, took: Duration::from_secs(3), claims };
        assert!(!report.holds());
        assert_eq!(
            report.lines(),
            [
                "claim holds  water is wet: wet",
                "claim FAILS  fire is cold: hot",
                "scenario move FAILS: 1 of 2 claims, in 3.0 s"
            ]
        );
    }

    #[test]
    fn dollars_are_the_same_up_to_rounding() {
        let same = |a, b| Claim::same_dollars("", ("a", a), ("b", b)).holds;
        assert!(same(0.1 + 0.2, 0.3));
        assert!(!same(0.38, 0.39));
    }

    fn entry(kind: &str, cluster: &str, outcome: &str) -> Entry {
        let text = str::to_owned;
        Entry {
            time: text(""),
            shard: text(""),
            kind: text(kind),
            machine: text("m"),
            cluster: text(cluster),
            reason: text(""),
            grace_seconds: 0,
            outcome: text(outcome),
            detail: text(""),
        }
    }

    #[test]
    fn changed_hands_needs_a_drain_and_then_a_bootstrap() {
        let (away, there) = (entry("Reclaim", "a", "success"), entry("Bootstrap", "b", "success"));
        let changed_hands = |audit: &[Entry], machine| changed_hands(audit, machine, "Reclaim", "a", "b");
        assert!(changed_hands(&[away.clone(), there.clone()], "m"));
        assert!(!changed_hands(&[there.clone(), away.clone()], "m"));
        assert!(!changed_hands(&[away.clone(), there.clone()], "other"));
        assert!(!changed_hands(&[entry("Reclaim", "a", "fenced"), there], "m"));
    }
}
