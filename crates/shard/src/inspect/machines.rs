//! `ListMachines`: a page of machines, their facets, and an explanation of each disposition.

use std::ops::ControlFlow;

use bigfleet_proto::v1alpha1::{Disposition, ListMachinesRequest, ListMachinesResponse, MachineRow};
use bigfleet_types::Machine;
use bigfleet_types::placement::NodeUse;
use tonic::Status;

use super::facets::{Counter, Sum};
use super::filter::Collector;
use super::page;
use crate::audit::{cost_in_dollars, effective_cost, need_ref, penalty_in_dollars};
use crate::control::MachineStanding;
use crate::workload_reports::Snapshot;

const FACETS: [&str; 8] =
    ["state", "disposition", "cluster", "instance_type", "zone", "capacity_type", "priority", "last_error"];

#[derive(Debug)]
pub(super) struct MachinePage {
    after: String,
    /// 0 for facets only.
    size: usize,
    /// One more than `size` tells that there is a next page.
    rows: Vec<(Machine, MachineStanding, Option<i64>)>,
    facets: Option<(Sum, [Counter; FACETS.len()])>,
}

impl MachinePage {
    pub(super) fn new(request: &ListMachinesRequest) -> Result<Self, Status> {
        Ok(Self {
            after: request.page_token.clone(),
            size: if request.facets_only { 0 } else { page::size(request.page_size)? },
            rows: Vec::new(),
            facets: (request.facets || request.facets_only)
                .then(|| (Sum::default(), FACETS.map(Counter::new))),
        })
    }

    /// The id after which the scan begins. Facets count the earlier pages too.
    pub(super) fn start(&self) -> String {
        if self.facets.is_some() { String::new() } else { self.after.clone() }
    }

    pub(super) fn finish(self, reports: &Snapshot) -> ListMachinesResponse {
        let (machines, more) = page::fill(&self.rows, self.size, |(machine, standing, billed)| MachineRow {
            dollars_per_hour: billed.map(|price| page::dollars(price.into())),
            ..row(machine, standing, reports)
        });
        let last = self.rows[..machines.len()].last().filter(|_| more);
        let (total, facets) = self.facets.unzip();
        ListMachinesResponse {
            freshness: None,
            machines,
            next_page_token: last.map(|(machine, ..)| machine.id.to_string()).unwrap_or_default(),
            total: total.map(|total| total.to_wire(String::new())),
            facets: facets.into_iter().flatten().map(Counter::finish).collect(),
        }
    }
}

impl Collector for MachinePage {
    fn collect<'a>(
        &mut self,
        machine: &Machine,
        billed: Option<i64>,
        standing: impl Fn() -> &'a MachineStanding,
    ) -> ControlFlow<()> {
        if self.rows.len() <= self.size && machine.id.as_str() > self.after.as_str() {
            self.rows.push((machine.clone(), standing().clone(), billed));
        }
        let Some((total, facets)) = &mut self.facets else {
            return if self.rows.len() > self.size {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            };
        };
        let priority = priority(machine, standing()).map(|priority| priority.to_string()).unwrap_or_default();
        let values = [
            machine.state.name(),
            standing().disposition.as_str_name(),
            machine.cluster.as_ref().map_or("", |cluster| cluster.as_str()),
            &machine.instance_type,
            &machine.zone,
            machine.capacity_type.label().unwrap_or_default(),
            &priority,
            &machine.last_error,
        ];
        let sum = Sum::one(billed.unwrap_or(0));
        total.add(sum);
        facets.iter_mut().zip(values).for_each(|(facet, value)| facet.add(value, sum));
        ControlFlow::Continue(())
    }
}

fn priority(machine: &Machine, standing: &MachineStanding) -> Option<i32> {
    standing.need.as_ref().map(|(_, need)| need.profile.priority()).or(machine.attribution.priority)
}

fn row(machine: &Machine, standing: &MachineStanding, reports: &Snapshot) -> MachineRow {
    let (cause, remedy) = explain(standing.disposition);
    let cause = match (standing.disposition, standing.node_use, &standing.node_reason) {
        _ if standing.unaccepted => {
            "the provider has not accepted the request to create it; it costs nothing yet".to_owned()
        }
        (Disposition::Claimed | Disposition::Busy, Some(NodeUse::Busy), Some(reason)) => {
            format!("its cluster keeps the node: {reason}")
        }
        (_, Some(NodeUse::Movable), Some(progress)) => format!("{progress}; {cause}"),
        (_, Some(NodeUse::Failed), Some(reason)) => format!("its node failed: {reason}; {cause}"),
        _ => standing.denial.clone().unwrap_or_else(|| cause.to_owned()),
    };
    MachineRow {
        machine: Some(machine.into()),
        since_unix_nanos: standing.since.0,
        disposition: standing.disposition.into(),
        cause,
        remedy: remedy.to_owned(),
        until_unix_nanos: standing.until.unwrap_or_default().0,
        need: standing.need.as_ref().map(|(key, _)| need_ref(key)),
        priority: priority(machine, standing),
        effective_cost: standing
            .need
            .as_ref()
            .map(|(_, need)| cost_in_dollars(effective_cost(machine, need))),
        interruption_penalty: machine.attribution.interruption.map(penalty_in_dollars),
        reclamation_penalty: machine.attribution.reclamation.map(penalty_in_dollars),
        node_use: standing.node_use.map_or("", |node_use| node_use.name()).to_owned(),
        pool: standing.pool.as_deref().unwrap_or_default().to_owned(),
        dollars_per_hour: None,
        node: reports.about(machine).and_then(|report| report.node(machine.id.as_str())),
    }
}

/// The cause, and the remedy if there is something to do.
fn explain(disposition: Disposition) -> (&'static str, &'static str) {
    match disposition {
        Disposition::Unspecified => {
            ("the machine or the demand changed after the last decision", "ask again")
        }
        Disposition::Claimed => {
            ("pods of its cluster need it", "to release it, scale down the workloads that use it")
        }
        Disposition::Busy => (
            "its cluster reports pods on it that cannot be moved",
            "to release it, check its pods for disruption budgets, eviction protection and room on other nodes",
        ),
        Disposition::Protected => (
            "its cluster's operator has not reported since the shard started, so none of its nodes is removed",
            "start the cluster's operator, or check its connection with `bigfleet ctl sessions`",
        ),
        Disposition::Excess => (
            "no pod needs it; its node is removed after --reclaim-after",
            "if it stays, check that its cluster is connected, that the shard is not paused, and --reclaim-cap-fraction",
        ),
        Disposition::Reclaiming => (
            "its cluster's operator was asked to empty its node",
            "if this lasts, check the disruption budgets of the pods on the node",
        ),
        Disposition::Chosen => (
            "it was chosen for pending pods, and work on it has not started yet",
            "if this lasts, `bigfleet ctl explain --cluster` says what the pods wait for",
        ),
        Disposition::Held => ("no pod needs it; it is kept for reuse for a short time, and then deleted", ""),
        Disposition::Available => ("no pod needs it; it stays available", ""),
        Disposition::CoolingDown => (
            "an operation on it failed, so it is not used for a while",
            "see the error with `bigfleet ctl actions --machine`; the shard tries again by itself",
        ),
        Disposition::Withheld => (
            "its machine type is out of stock or keeps failing in this zone, or the provider lacks the operation",
            "see what is suspended with `bigfleet ctl status`, and the errors with `bigfleet ctl actions`",
        ),
        Disposition::NodeFailed => (
            "its node failed, so it is not given to another cluster",
            "on-demand and spot hosts are deleted; repair any other at the provider",
        ),
        Disposition::InTransition => ("an operation on it is under way", ""),
        Disposition::Stuck => (
            "its operation has taken longer than its --stuck-*-after limit",
            "look at the host in the provider's log; the provider has to finish or fail the operation",
        ),
        Disposition::Failed => (
            "the provider reports it as Failed; the shard neither uses nor deletes it, and its host may still be billed",
            "fix the cause in its last error, then repair it at the provider (`bigfleet provider repair` for the kit's)",
        ),
    }
}
