//! The health rules. `ctl doctor`, the dashboard and the alerts all show their results.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::ShardProblem;
use bigfleet_types::{ResourceName, UnixNanos, keys};

use crate::control::handler::handler;
use crate::control::inspect::commitments::CommitmentView;
use crate::control::inspect::doubts::DoubtView;
use crate::control::inspect::kept_hosts::KeptHostView;
use crate::control::inspect::withheld::WithheldView;
use crate::control::state::sessions::ABSENT_AFTER;
use crate::control::state::{
    BufferedEngine, Context, CycleResults, Demand, Inventory, Ownership, Placement, Reconcile, Restrictions,
    Sessions,
};
use crate::convert::{count, dollars};
use crate::ownership::ProviderHosts;
use crate::problem::{Kind, counted, of_cluster, problem};

const MAX_PROBLEMS: usize = 1000;

handler! {
    /// Finds what will cost pods or money unless somebody acts.
    struct HealthView {
        reads {
            ctx: Context,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            restrictions: Restrictions,
            sessions: Sessions,
            demand: Demand,
            reconcile: Reconcile,
            placement: Placement,
            results: CycleResults,
        }
    }
}

impl HealthView<'_> {
    /// Failures first.
    pub(crate) fn problems(&self, now: UnixNanos) -> Vec<ShardProblem> {
        let mut found = self.ctx.shell_problems.clone();
        found.extend(self.of_storage());
        found.extend(self.of_provider_records());
        found.extend(DoubtView!(self).problems(now));
        found.extend(self.disconnected(now));
        found.extend(KeptHostView!(self).problems());
        found.extend(self.of_removed_providers());
        found.extend(WithheldView!(self).problems());
        found.extend(self.of_pools());
        found.extend(self.of_deleted_pools());
        found.extend(self.of_waiting_operators());
        found.extend(self.of_operator_states());
        found.extend(self.of_system_nodes());
        found.extend(self.of_policy());
        let policy = self.ctx.fleet_policy.in_force.iter();
        found.extend(
            policy.flat_map(|policy| super::incidents::problems(policy, self.inventory, self.sessions, now)),
        );
        found.extend(CommitmentView!(self).problems(now));
        found.extend(self.of_simulation());
        found.sort_by_key(|problem| !problem.is_failure);
        found.truncate(MAX_PROBLEMS);
        found
    }

    /// Replaces the series of the metric.
    pub(crate) fn publish(&self, now: UnixNanos) {
        let gauges = &self.ctx.metrics.problem;
        let problems = self.problems(now);
        gauges.clear();
        for ShardProblem { kind, cluster_id, .. } in problems {
            gauges.get_or_create(&[("kind", kind), ("cluster", cluster_id)]).set(1);
        }
    }

    fn disconnected(&self, now: UnixNanos) -> impl Iterator<Item = ShardProblem> {
        let demanding = self.demand.iter().filter(|(_, demand)| !demand.rows.in_force.is_empty());
        let known = self
            .inventory
            .gauges()
            .clusters()
            .map(|(cluster, _)| cluster)
            .chain(demanding.map(|(one, _)| one));
        let silent = BTreeSet::from_iter(known.filter(|cluster| self.sessions.of(cluster).is_none()));
        silent.into_iter().map(move |cluster| {
            let (machines, price) = self.inventory.gauges().of_cluster(cluster);
            let bill = format!("{} for ${:.2} an hour", counted(machines, "machine"), dollars(price));
            if self.ownership.evidence.is_released(cluster) {
                let (title, cause) =
                    (format!("Cluster {cluster} is being released"), format!("it still has {bill}"));
                return of_cluster(
                    cluster,
                    problem(
                        Kind::ClusterReleasing,
                        title,
                        cause,
                        "if this lasts, see `bigfleet ctl machines`",
                    ),
                );
            }
            let since = self.sessions.closed(cluster).or(self.restrictions.protection.started).unwrap_or(now);
            let remedy = format!(
                "start its operator, or check its --shard-addr; if the cluster is deleted, run `bigfleet ctl \
                 release-cluster --cluster {cluster}`"
            );
            let cause = format!("it keeps its last demand and {bill}, and no machine can join or leave it");
            let found = problem(
                Kind::ClusterDisconnected,
                format!("Cluster {cluster} is disconnected"),
                cause,
                remedy,
            );
            let is_failure =
                machines > 0 && self.ownership.serves(cluster) && now.since(since) >= ABSENT_AFTER;
            ShardProblem { is_failure, since_unix_nanos: since.0, ..of_cluster(cluster, found) }
        })
    }

    fn of_provider_records(&self) -> Vec<ShardProblem> {
        let (gauges, mut found) = (self.inventory.gauges(), Vec::new());
        let absent = self.reconcile.sources.iter().flat_map(|source| &source.removals.absent);
        let hosts = absent.filter_map(|id| self.inventory.get(id));
        let hosts = Vec::from_iter(
            hosts.filter(|one| one.is_billed() && one.in_flight.is_none() && !one.host.is_disputed()),
        );
        if let Some(first) = hosts.first() {
            let price = dollars(hosts.iter().map(|record| i128::from(record.machine.price.nano())).sum());
            let title = format!("The provider's List lacks {}", counted(count(hosts.len()), "host"));
            let cause = format!(
                "they count at ${price:.2} an hour until a Get confirms their loss; one is {}",
                first.machine.id
            );
            found.push(problem(Kind::HostsUnlisted, title, cause, "see the provider's log"));
        }
        let unpriced: i64 = gauges.unpriced.values().map(|(machines, _)| machines).sum();
        let unpriced = if self.ctx.fleet_policy.limits_dollars { unpriced } else { 0 };
        let stale: i64 = gauges.stale_prices.values().map(|(machines, _)| machines).sum();
        if stale + unpriced > 0 {
            let title =
                format!("The provider reports a price of 0 for {}", counted(stale + unpriced, "machine"));
            let cause = match unpriced {
                0 => "the last known prices stay in use".to_owned(),
                _ => format!(
                    "{unpriced} never had a price, so they cannot count against a limit in dollars, and are not bought"
                ),
            };
            found.push(problem(Kind::PricesMissing, title, cause, "check the provider's source of prices"));
        }
        if let hosts @ 1.. = gauges.failed_hosts() + gauges.awaiting_repair() {
            let remedy = "see `bigfleet ctl machines --state Failed,Idle`";
            found.push(problem(
                Kind::FailedHosts,
                counted(hosts, "failed host"),
                "no cluster can use them, and they may be billed",
                remedy,
            ));
        }
        found
    }

    fn of_removed_providers(&self) -> impl Iterator<Item = ShardProblem> {
        self.ownership.state.extension.provider_hosts.iter().filter(|one| one.is_removed).map(|one| {
            let ProviderHosts { name, address, .. } = one;
            let title = format!(
                "Provider {name} is no longer configured, and had {} for ${:.2} an hour",
                counted(one.hosts, "host"),
                dollars(one.nano_dollars_per_hour.into())
            );
            let cause = format!(
                "nothing deletes them, so they may still be billed. It was at {address}, and its machines include {}",
                one.machines.join(", ")
            );
            let remedy = format!(
                "restore its entry until its hosts are deleted; or delete them yourself, and confirm that with \
                 `bigfleet ctl forget-provider --name {name}`"
            );
            problem(Kind::ProviderRemoved, title, cause, remedy)
        })
    }

    fn of_pools(&self) -> impl Iterator<Item = ShardProblem> {
        self.placement.reports.iter().flat_map(|(cluster, known)| {
            known.report.pool_problems.iter().map(move |(name, why)| {
                let title = format!("Pool {name} of cluster {cluster} is not working as written");
                let remedy = format!("correct it with `kubectl edit capacitypool {name}`");
                of_cluster(cluster, problem(Kind::PoolNotReady, title, &**why, remedy))
            })
        })
    }

    fn of_deleted_pools(&self) -> Vec<ShardProblem> {
        let mut found = Vec::new();
        for (cluster, known) in self.placement.reports.iter() {
            let mut nodes = BTreeMap::new();
            for name in
                known.report.pool_of.values().filter(|name| !known.report.usage.pools.contains_key(*name))
            {
                *nodes.entry(name).or_insert(0) += 1;
            }
            for (name, nodes) in nodes {
                let title =
                    format!("Pool {name} of cluster {cluster} is gone, and has {}", counted(nodes, "node"));
                let cause = "the operator sees no pool that they match, so they count against no pool's limit, and neither \
                             expire nor drift";
                let remedy = format!(
                    "create a pool that matches them, or drain them: `kubectl get nodes -l {}={name}`",
                    keys::POOL
                );
                found.push(of_cluster(cluster, problem(Kind::PoolDeleted, title, cause, remedy)));
            }
        }
        found
    }

    fn of_waiting_operators(&self) -> impl Iterator<Item = ShardProblem> {
        self.sessions.waiting.iter().map(|(cluster, text)| {
            let title = format!("The operator of cluster {cluster} reports no demand");
            let remedy = "provide that; the operator then continues by itself, and the cluster keeps its machines meanwhile";
            of_cluster(cluster, problem(Kind::OperatorWaiting, title, text, remedy))
        })
    }

    fn of_operator_states(&self) -> impl Iterator<Item = ShardProblem> {
        self.placement.reports.iter().filter(|(_, known)| known.report.state_unread).map(|(cluster, _)| {
            let title = format!("The operator of cluster {cluster} cannot read its stored state");
            let cause = "it saves nothing, and replaces no node for a change of the bootstrap data";
            let remedy = "let it get the ConfigMap bigfleet-operator-state; its log has the error";
            of_cluster(cluster, problem(Kind::OperatorStateUnread, title, cause, remedy))
        })
    }

    fn of_system_nodes(&self) -> impl Iterator<Item = ShardProblem> {
        self.placement.reports.iter().filter(|(_, known)| known.report.needs_system_node).map(|(cluster, _)| {
            let title = format!("BigFleet's pods in cluster {cluster} can run only on Karpenter's nodes");
            let cause = "they avoid BigFleet's own nodes, so they stay Pending once those of Karpenter are removed";
            let remedy = "add a node that neither manages, or let them tolerate its taints";
            of_cluster(cluster, problem(Kind::NoSystemNode, title, cause, remedy))
        })
    }

    /// A limit that counts nothing is probably misspelt.
    fn of_policy(&self) -> Option<ShardProblem> {
        let policy = self.ctx.fleet_policy.in_force.as_ref().filter(|_| self.reconcile.is_complete())?;
        let unknown =
            policy.resources().into_iter().filter(|name| !self.inventory.gauges().has_resource(name));
        let unknown = Vec::from_iter(unknown.map(ResourceName::as_str));
        (!unknown.is_empty()).then(|| {
            let title = format!("The fleet policy names {}, which no machine has", unknown.join(", "));
            let remedy = "check the spelling against the resources in `bigfleet ctl machines -o json`";
            problem(Kind::UnknownResource, title, "such a limit has no effect", remedy)
        })
    }

    /// A simulated provider labels all its machines, so one is enough to tell.
    fn of_simulation(&self) -> Option<ShardProblem> {
        let (_, record) = self.inventory.iter().next()?;
        record.machine.labels.get(keys::SIMULATED).map(|_| {
            let cause =
                "its machines and prices come from a price list; nothing is billed, and no Node joins";
            let remedy = "for real machines, set --provider-addr or the chart value shard.provider.addr";
            problem(Kind::ProviderSimulated, "The provider is simulated", cause, remedy)
        })
    }

    fn of_storage(&self) -> impl Iterator<Item = ShardProblem> {
        let state = self.ownership.is_write_failing.then(|| {
            let cause =
                "it gains no domain or machine from the coordinator, and may not be able to start again";
            let remedy =
                "check the disk of its --data-dir, and with a standby its Lease; the log has the error";
            problem(Kind::StateNotSaved, "The shard cannot save its state", cause, remedy)
        });
        let lost = self.ctx.metrics.audit_records_lost.get();
        let audit = (lost > 0).then(|| {
            let cause = format!("{lost} could not be written to its audit log");
            problem(
                Kind::AuditRecordsLost,
                "The shard has lost audit records",
                cause,
                "check the disk of its --audit-log",
            )
        });
        state.into_iter().chain(audit)
    }
}
