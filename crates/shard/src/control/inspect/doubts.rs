//! The health rules for what the shard does not know, and for sources that disagree. Each lasting denial has one.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_proto::v1alpha1::ShardProblem;
use bigfleet_types::{ClusterId, MachineId, UnixNanos};

use crate::control::handler::handler;
use crate::control::state::ownership::evidence::Account;
use crate::control::state::sessions::ABSENT_AFTER;
use crate::control::state::{Context, Inventory, Ownership, Reconcile};
use crate::problem::{Kind, counted, of_cluster, problem};

/// A refused operator tries again sooner.
const CONFLICT_LIFETIME: Duration = Duration::from_secs(120);
const OWN_NAME: &str = "give each installation's provider a name of its own";

handler! {
    /// Finds the conflicts between providers, clusters and the stored state.
    struct DoubtView {
        reads { ctx: Context, inventory: Inventory, ownership: Ownership, reconcile: Reconcile }
    }
}

/// Some machines of one cluster.
struct Machines<'a> {
    count: i64,
    example: &'a MachineId,
}

impl DoubtView<'_> {
    pub(crate) fn problems(&self, now: UnixNanos) -> Vec<ShardProblem> {
        let mut found = Vec::from_iter(self.duplicate_clusters(now));
        found.extend(self.unverified_clusters(now));
        found.extend(self.foreign_hosts());
        found.extend(self.disputed_machines());
        found.extend(self.unaccounted_nodes());
        found.extend(self.orphaned_hosts());
        found.extend(self.held_hosts());
        found
    }

    fn duplicate_clusters(&self, now: UnixNanos) -> impl Iterator<Item = ShardProblem> {
        let clusters = self.ownership.evidence.clusters.iter();
        let recent = clusters
            .filter(move |(_, known)| known.conflict.is_some_and(|at| now.since(at) < CONFLICT_LIFETIME));
        recent.map(|(cluster, _)| {
            let remedy = format!(
                "give it a --cluster-id of its own; if it replaces the first, run `bigfleet ctl release-cluster \
                 --cluster {cluster}`"
            );
            let title = format!("Two clusters use the id {cluster}");
            of_cluster(cluster, problem(Kind::DuplicateCluster, title, "the second one is refused", remedy))
        })
    }

    fn unverified_clusters(&self, now: UnixNanos) -> impl Iterator<Item = ShardProblem> {
        let evidence = &self.ownership.evidence;
        let has_answered = |cluster| evidence.operator(cluster).is_none_or(|operator| operator.has_answered);
        let newcomers =
            evidence.clusters.keys().filter(|one| self.ownership.is_unverified(one) && has_answered(*one));
        let of_newcomers =
            newcomers.flat_map(|cluster| self.inventory.of(cluster).map(move |id| (id, cluster)));
        // A shard that has lost its disk verifies each cluster as it reconnects.
        let hosts =
            self.inventory.unverified_hosts().filter(|record| now.since(record.state_since) >= ABSENT_AFTER);
        let of_absent =
            hosts.filter_map(|record| Some((&record.machine.id, record.machine.cluster.as_ref()?)));
        let mut clusters = by_cluster(of_absent);
        clusters.extend(by_cluster(of_newcomers));
        clusters.into_iter().map(|(cluster, Machines { count, example })| {
            let title = format!("{} of cluster {cluster} may be another installation's", counted(count, "machine"));
            let cause = format!(
                "this shard has no record of binding them, and no cluster that it serves has shown that {example}, for \
                 example, is its own; nothing is bought or removed for that id"
            );
            let remedy = format!(
                "{OWN_NAME}; if the machines are this installation's, connect their cluster or run `bigfleet ctl \
                 release-cluster --cluster {cluster} --keep-machines`"
            );
            of_cluster(cluster, problem(Kind::ClusterUnverified, title, cause, remedy))
        })
    }

    fn foreign_hosts(&self) -> impl Iterator<Item = ShardProblem> {
        by_cluster(self.ownership.evidence.foreign.iter()).into_iter().map(|(cluster, Machines { count, example })| {
            let title = format!("The provider lists {} of another installation", counted(count, "host"));
            let cause = format!(
                "{example}, for example, joined another Kubernetes cluster with the id {cluster}; this shard neither \
                 counts nor removes them"
            );
            let remedy = format!("{OWN_NAME}; if that cluster no longer exists, terminate its hosts at the platform");
            of_cluster(cluster, problem(Kind::HostsForeign, title, cause, remedy))
        })
    }

    fn disputed_machines(&self) -> impl Iterator<Item = ShardProblem> {
        let disputed = self.inventory.disputed().iter();
        let disputed = disputed.filter_map(|id| Some((id, self.inventory.machine(id)?.cluster.as_ref()?)));
        by_cluster(disputed).into_iter().map(|(cluster, Machines { count, example })| {
            let title = format!("The provider denies {} of cluster {cluster}", counted(count, "machine"));
            let cause = format!("{example}, for example, was not drained, so it is kept and counted while it may run pods");
            let remedy = "restore the provider's store or its former name, and run it with a persistent store; or replace \
                          the nodes, and terminate the hosts that the provider has forgotten";
            of_cluster(cluster, problem(Kind::MachinesDisputed, title, cause, remedy))
        })
    }

    fn unaccounted_nodes(&self) -> impl Iterator<Item = ShardProblem> {
        let is_judged = self.reconcile.is_complete() && !self.ctx.config.dry_run;
        let unmatched = self.ownership.evidence.claims.iter().take_while(|_| is_judged);
        by_cluster(unmatched).into_iter().map(|(cluster, Machines { count, example })| {
            let title = format!(
                "Cluster {cluster} has {} that this shard cannot account for",
                counted(count, "node")
            );
            let cause = format!(
                "machine {example}, for example, is not listed, or belongs to another cluster or shard"
            );
            let remedy =
                "their hosts may be billed; check the provider's store, or remove the nodes and their hosts";
            of_cluster(cluster, problem(Kind::NodesUnaccounted, title, cause, remedy))
        })
    }

    fn orphaned_hosts(&self) -> impl Iterator<Item = ShardProblem> {
        let leftovers = self.ownership.evidence.leftovers.iter();
        let orphans = leftovers
            .filter(|(id, leftover)| leftover.is_unlisted || self.inventory.orphaned().contains(*id));
        let orphans = by_cluster(orphans.map(|(id, leftover)| (id, &leftover.cluster)));
        orphans.into_iter().map(|(cluster, Machines { count, example })| {
            let title = format!("Cluster {cluster} has {} that no provider will terminate", counted(count, "running host"));
            let cause = format!(
                "the node of {example}, for example, was released and is still Ready, but the provider has no such host; \
                 they are probably billed"
            );
            let remedy = "restore the provider's store or its former name, or terminate the hosts of the cordoned nodes \
                          at the platform";
            of_cluster(cluster, problem(Kind::HostsOrphaned, title, cause, remedy))
        })
    }

    fn held_hosts(&self) -> impl Iterator<Item = ShardProblem> {
        let evidence = &self.ownership.evidence;
        evidence.with_account(Account::Unaccounted).take_while(|_| evidence.holds_idle_hosts).map(|cluster| {
            let had = self.ownership.record_of(cluster).map_or(0, |record| record.machines);
            let (has, _) = self.inventory.gauges().of_cluster(cluster);
            let cause =
                format!("it had {} and the provider lists {has}, so Idle hosts may run its pods", counted(had, "machine"));
            let remedy = format!(
                "connect its operator, or restore the provider's store; if no Idle host runs pods, run `bigfleet ctl \
                 release-cluster --cluster {cluster} --keep-machines`"
            );
            let title = format!("Idle hosts are held for cluster {cluster}");
            of_cluster(cluster, problem(Kind::HostsHeld, title, cause, remedy))
        })
    }
}

fn by_cluster<'a>(
    machines: impl Iterator<Item = (&'a MachineId, &'a ClusterId)>,
) -> BTreeMap<&'a ClusterId, Machines<'a>> {
    let mut clusters = BTreeMap::new();
    for (id, cluster) in machines {
        clusters.entry(cluster).or_insert(Machines { count: 0, example: id }).count += 1;
    }
    clusters
}
