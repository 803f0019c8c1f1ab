//! Adds up the bill and the causes of its excess, the evictions and the waits.

use std::collections::BTreeMap;
use std::fmt;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use crate::catalogue::{Catalogue, room};
use crate::commitment::Commitment;
use crate::load::Load;
use crate::record::{Record, Sample};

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
    /// The seconds that each pod of a service has waited for a node, and each other pod.
    waits: [Vec<f64>; 2],
    /// What a commitment takes off the bill.
    prepaid_saving: f64,
    /// The used part of a commitment, in each sample in which the pods request at least its CPUs.
    prepaid_use: Vec<f64>,
}

fn mean(values: &[f64]) -> f64 {
    values.iter().fold(0.0, |sum, value| sum + value) / values.len().max(1) as f64
}

impl Figures {
    pub(crate) const HEADER: &str = "\
        | Load | Build | Bill / lower bound | Booting | Empty | Waiting to be removed | Unfilled | Wrong type \
        | Evictions an hour | By reason | Before that | Mean wait: services, others | Longest wait | Services that wait for a boot |\n\
        |---|---|--:|--:|--:|--:|--:|--:|--:|---|--:|--:|--:|--:|";

    /// Adds a run, which is measured from the second `start` on.
    ///
    /// # Errors
    /// The record names an unknown type.
    pub(crate) fn add(
        &mut self,
        record: &Record,
        start: f64,
        catalogue: &Catalogue,
        loads: &[Load],
        commitment: Option<&Commitment>,
    ) -> Result<()> {
        let mut before = start;
        for sample in record.samples.iter().filter(|sample| sample.at > start) {
            let hours = (sample.at - std::mem::replace(&mut before, sample.at)) / 3600.0;
            self.add_sample(sample, hours, catalogue, loads, commitment)?;
        }
        for (at, reason) in &record.evictions {
            *if *at < start {
                &mut self.early_evictions
            } else {
                self.evictions.entry(reason.clone()).or_default()
            } += 1.0;
        }
        for binding in record.bindings.iter().filter(|binding| binding.at >= start) {
            self.waits[usize::from(!loads[binding.cluster].is_service(binding.app))].push(binding.waited);
        }
        self.clusters += loads.len() as f64;
        Ok(())
    }

    fn add_sample(
        &mut self,
        sample: &Sample,
        hours: f64,
        catalogue: &Catalogue,
        loads: &[Load],
        commitment: Option<&Commitment>,
    ) -> Result<()> {
        let offering =
            |name: &String| catalogue.get(name).with_context(|| format!("the type {name} is unknown"));
        let cost = |types: &[String]| {
            types.iter().map(|name| Ok(offering(name)?.price * hours)).sum::<Result<f64>>()
        };
        let (mut requested, mut of_nodes) = ([0.0; 2], 0.0);
        for node in &sample.nodes {
            let (offering, used) = (offering(&node.instance_type)?, loads[node.cluster].size(&node.pods));
            let (cost, [cpu, memory]) = (offering.price * hours, room(offering));
            let free = 1.0 - (used[0] / cpu).max(used[1] / memory);
            match (node.is_cordoned, free < 1.0) {
                (true, _) => self.leaving += cost * free,
                (false, true) => self.unfilled += cost * free,
                (false, false) => self.empty += cost,
            }
            requested = [requested[0] + used[0], requested[1] + used[1]];
            of_nodes += cost;
        }
        let (all, have_left) = (cost(&sample.hosts)?, cost(&sample.left)?);
        self.hours += hours * loads.len() as f64;
        self.bill += all;
        self.leaving += have_left;
        self.booting += all - have_left - of_nodes;
        self.bound += catalogue.lower_bound(requested) * hours;
        if let Some(commitment) = commitment {
            let hosts = sample.hosts.iter().filter_map(|name| Some((&**name, catalogue.get(name)?.price)));
            let used = commitment.used(hosts);
            self.prepaid_saving += commitment.saving(used) * hours;
            if requested[0] / 1000.0 >= commitment.cpus {
                self.prepaid_use.push(used);
            }
        }
        Ok(())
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
