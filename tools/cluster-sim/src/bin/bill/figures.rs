//! Adds up the bill and the causes of its excess, the evictions and the waits.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use anyhow::{Context, Result};
use bigfleet_cluster_sim::{Event, World};
use bigfleet_types::{MachineState, keys};
use serde::{Deserialize, Serialize};

use crate::catalogue::{Catalogue, room};
use crate::commitment::Commitment;
use crate::load::{Load, Size};

/// A pod that has waited for longer than this many seconds has waited for a machine.
const WAIT_FOR_BOOT: f64 = 20.0;

/// Sums over all samples of all runs. Costs are in dollars.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Figures {
    /// At list prices.
    bill: f64,
    bound: f64,
    /// Hosts whose node is not Ready yet.
    booting: f64,
    /// Ready nodes that have only DaemonSet pods.
    empty: f64,
    /// The free part of cordoned nodes, and hosts that have left their cluster.
    leaving: f64,
    /// The free part of the other nodes, by the resource that is used most.
    unfilled: f64,
    /// By the reason for the node's removal.
    evictions: BTreeMap<String, f64>,
    /// Those before the measured time.
    early_evictions: f64,
    /// The measured hours of all clusters, and the number of those clusters.
    hours: f64,
    clusters: f64,
    /// The seconds from Unschedulable to bound of each pod of a service, and of each other pod.
    waits: [Vec<f64>; 2],
    /// What a commitment takes off the bill.
    prepaid_saving: f64,
    /// The used part of a commitment, in each sample in which the pods request at least its CPUs.
    prepaid_use: Vec<f64>,
}

/// A Ready node.
struct Node<'a> {
    name: &'a str,
    is_cordoned: bool,
    requested: Size,
}

/// Reads a line of [`World::summary`], such as `c0 node-1 cordoned: a3-1-x a4-1-y`.
fn node<'a>(line: &'a str, loads: &[Load]) -> Option<Node<'a>> {
    let (head, pods) = line.split_once(':').filter(|(head, _)| !head.ends_with("NotReady"))?;
    let mut words = head.split(' ');
    let load = loads.get(words.next()?.strip_prefix('c')?.parse::<usize>().ok()?)?;
    let name = words.next().filter(|name| name.starts_with("node-"))?;
    let sizes = pods.split_whitespace().filter_map(|pod| load.size(pod));
    let requested = sizes.fold([0.0; 2], |sum, size| [sum[0] + size[0], sum[1] + size[1]]);
    Some(Node { name, is_cordoned: words.next().is_some(), requested })
}

/// The reason in an Event such as `the node is not needed (underused, saving ...)`. Users have no other record of it.
fn reason(message: &str) -> Option<&str> {
    message.split_once('(')?.1.split([',', ')']).next()
}

fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len().max(1) as f64
}

impl Figures {
    pub(crate) const HEADER: &str = "\
        | Load | Build | Bill / lower bound | Booting | Empty | Waiting to be removed | Unfilled | Wrong type \
        | Evictions an hour | By reason | Before that | Mean wait: services, others | Longest wait | Services that wait for a boot |\n\
        |---|---|--:|--:|--:|--:|--:|--:|--:|---|--:|--:|--:|--:|";

    /// Adds the cost of the present state for the time of one sample.
    pub(crate) fn sample(
        &mut self,
        world: &World,
        duration: Duration,
        catalogue: &Catalogue,
        loads: &[Load],
        commitment: Option<&Commitment>,
    ) -> Result<()> {
        let hours = duration.as_secs_f64() / 3600.0;
        self.hours += hours * loads.len() as f64;
        let hosts = world.provider_machines().filter(|machine| machine.state != MachineState::Speculative);
        let hosts = Vec::from_iter(hosts);
        let in_use = BTreeSet::from_iter((0..loads.len()).flat_map(|cluster| world.nodes(cluster)));
        let objects = (0..loads.len()).flat_map(|cluster| world.node_objects(cluster));
        let types = BTreeMap::from_iter(objects.filter_map(|node| {
            Some((node.metadata.name.as_deref()?, node.metadata.labels.as_ref()?.get(keys::INSTANCE_TYPE)?))
        }));
        let (summary, mut requested, mut of_nodes) = (world.summary(), [0.0; 2], 0.0);
        let nodes = summary.lines().filter_map(|line| node(line, loads));
        for node in nodes.filter(|node| in_use.contains(node.name)) {
            let offering = types.get(node.name).and_then(|name| catalogue.get(name));
            let offering = offering.with_context(|| format!("{} has no known type", node.name))?;
            let (cost, [cpu, memory]) = (offering.price * hours, room(offering));
            let free = 1.0 - (node.requested[0] / cpu).max(node.requested[1] / memory);
            match (node.is_cordoned, free < 1.0) {
                (true, _) => self.leaving += cost * free,
                (false, true) => self.unfilled += cost * free,
                (false, false) => self.empty += cost,
            }
            requested = [requested[0] + node.requested[0], requested[1] + node.requested[1]];
            of_nodes += cost;
        }
        let all: f64 = hosts.iter().map(|host| host.price.dollars() * hours).sum();
        let have_left =
            hosts.iter().filter(|host| matches!(host.state, MachineState::Idle | MachineState::Deleting));
        let have_left: f64 = have_left.map(|host| host.price.dollars() * hours).sum();
        self.bill += all;
        self.leaving += have_left;
        self.booting += all - have_left - of_nodes;
        self.bound += catalogue.lower_bound(requested) * hours;
        if let Some(commitment) = commitment {
            let used = commitment.used(hosts.iter().map(|host| (&*host.instance_type, host.price.dollars())));
            self.prepaid_saving += commitment.saving(used) * hours;
            if requested[0] / 1000.0 >= commitment.cpus {
                self.prepaid_use.push(used);
            }
        }
        Ok(())
    }

    /// Adds the evictions and waits of a run, which is measured from `start` on.
    pub(crate) fn finish(&mut self, world: &World, loads: &[Load], start: Duration) {
        let (mut since, mut reasons) = (BTreeMap::new(), BTreeMap::new());
        for entry in world.history() {
            let Some(cluster) = entry.cluster else { continue };
            match &entry.event {
                Event::Unschedulable { pod } => drop(since.insert((cluster, pod), entry.at)),
                Event::Bound { pod, .. } if entry.at >= start => {
                    let wait = entry.at.saturating_sub(since.remove(&(cluster, pod)).unwrap_or(entry.at));
                    self.waits[usize::from(!loads[cluster].is_service(pod))].push(wait.as_secs_f64());
                }
                Event::Told { object, reason: "BigFleetReclaim", message, .. } => {
                    reasons.insert(object.trim_start_matches("Node/"), reason(message));
                }
                Event::Evicted { .. } if entry.at < start => self.early_evictions += 1.0,
                Event::Evicted { node, .. } => {
                    let reason = reasons.get(node.as_str()).copied().flatten().unwrap_or("other");
                    *self.evictions.entry(reason.to_owned()).or_default() += 1.0;
                }
                _ => {}
            }
        }
        self.clusters += loads.len() as f64;
    }

    pub(crate) fn is_worse_than(&self, other: &Self) -> bool {
        self.bill / self.bound > other.bill / other.bound
            || self.evictions.values().sum::<f64>() > other.evictions.values().sum()
    }

    /// A sentence about the commitment, if there is one.
    pub(crate) fn of_commitment(&self) -> Option<String> {
        (!self.prepaid_use.is_empty()).then(|| {
            format!(
                "With the commitment, a cluster pays ${:.2} a day. {:.1} % of it is used while the pods could fill it.",
                24.0 * (self.bill - self.prepaid_saving) / self.hours,
                100.0 * mean(&self.prepaid_use),
            )
        })
    }
}

/// The cells of a row, from the bill on. The causes are in percent of the bound.
impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let causes = [self.booting, self.empty, self.leaving, self.unfilled];
        let wrong_type = self.bill - self.bound - causes.iter().sum::<f64>();
        write!(f, "{:.3}", self.bill / self.bound)?;
        for cost in causes.into_iter().chain([wrong_type]) {
            write!(f, " | {:.1} %", 100.0 * cost / self.bound)?;
        }
        let by_reason =
            self.evictions.iter().map(|(reason, count)| format!("{reason} {:.1}", count / self.hours));
        let all = self.evictions.values().fold(0.0, |sum, count| sum + count) / self.hours;
        write!(
            f,
            " | {all:.1} | {} | {:.0}",
            Vec::from_iter(by_reason).join(", "),
            self.early_evictions / self.clusters
        )?;
        let [services, others] = self.waits.each_ref().map(|waits| mean(waits));
        let longest = self.waits.iter().flatten().copied().fold(0.0, f64::max);
        let slow = mean(&Vec::from_iter(self.waits[0].iter().map(|wait| f64::from(*wait > WAIT_FOR_BOOT))));
        write!(f, " | {services:.1} s, {others:.0} s | {longest:.0} s | {:.1} %", 100.0 * slow)
    }
}
