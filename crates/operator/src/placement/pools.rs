//! What CapacityPools need beside the choice of machines: their nodes' labels, their minimum of nodes, and their status.

mod membership;
mod status;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_types::{Group, ResourceName, Resources, keys};

pub(super) use self::membership::{Membership, complete_bootstrap};
pub(super) use self::status::Statuses;
use super::model::cluster::Cluster;
use super::model::machines::{Binding, Health, Machines};
use super::model::matching;
use super::model::objects::PodSpec;
use super::model::pools::Pools;
use super::model::requests::Penalties;
use super::orders::{Buyer, Orders};
use super::provisioning::assign::Outcome;
use super::provisioning::explanation::Wait;
use super::scheduling::requirements::RequirementBuilder;
use super::scheduling::target::Purpose;

/// The nodes that make up each pool's minimum, and by pool the number that it lacks. The shard counts those that are
/// joining. `rank` is `None` for a node that is being emptied, and `true` for one that should go soon.
pub(super) fn minimum(
    (pools, cluster, machines): (&Pools, &Cluster, &Machines),
    rank: impl Fn(&str) -> Option<bool>,
) -> (BTreeSet<Arc<str>>, BTreeMap<Arc<str>, usize>) {
    let (mut kept, mut lacking) = (BTreeSet::new(), BTreeMap::new());
    for pool in pools.valid.iter().map(|pool| &pool.spec).filter(|pool| pool.min_nodes > 0) {
        let own = machines.all.values().filter(|one| one.pool.as_ref() == Some(&pool.name));
        let own = own.filter(|one| one.health != Health::Joining && one.binding != Binding::Draining);
        let mut members = Vec::from_iter(own.filter_map(|one| {
            let node = one.node.as_ref().and_then(|name| cluster.nodes.get(name));
            let is_leaving =
                node.map_or(Some(true), |node| rank(&node.name))? || one.health != Health::Healthy;
            Some((is_leaving, !node.is_some_and(|node| cluster.has_workload(node)), one.price(), &one.node))
        }));
        members.sort_unstable();
        lacking.insert(pool.name.clone(), pool.min_nodes.saturating_sub(members.len()));
        kept.extend(members.into_iter().take(pool.min_nodes).filter_map(|(.., node)| node.clone()));
    }
    (kept, lacking)
}

/// Lists one unit for each node that a pool lacks. Returns what those pools wait for.
pub(super) fn list_minimum(
    builder: RequirementBuilder<'_>,
    lacking: &BTreeMap<Arc<str>, usize>,
    orders: &mut Orders,
) -> BTreeMap<Arc<str>, String> {
    let mut waits = BTreeMap::new();
    for (name, count) in lacking.iter().filter(|(_, count)| **count > 0) {
        let is_known = builder.ask(&PodSpec::default(), &mut orders.label_keys);
        let Some(pool) = builder.pools.get(Some(name)).filter(|pool| is_known && pool.problem.is_none())
        else {
            continue;
        };
        let group = &Group::new("minimum");
        let purpose =
            Purpose { group, same: None, priority: 0, penalties: Penalties::NONE, wants_accelerator: true };
        let builder = builder.in_pool(pool);
        let outcome = match builder.for_empty_node().and_then(|conditions| builder.row(&conditions, purpose))
        {
            Ok((mut row, _)) => {
                row.never_preempts = true;
                // The shard compares the DaemonSets' CPU with a machine's only for a unit that requests some.
                let key = Arc::new(row.unit(&Resources::from_amounts([(ResourceName::new("cpu"), 1)]), 1));
                let row = (0..*count).fold(0, |_, _| orders.order(Buyer::Minimum, &row, &key, 0));
                Outcome::Listed { key, row, position: 0, short: true }
            }
            Err(why) => Outcome::Blocked(why.into()),
        };
        let why = match Wait::of(&orders.listing, builder.supply, &outcome) {
            Wait::CannotHelp(why) => why.to_owned(),
            Wait::NoMachine(.., verdict) | Wait::Delayed(_, verdict) if !verdict.note.is_empty() => {
                verdict.note.clone()
            }
            Wait::NoMachine(..) => "the fleet has too few free machines that match".to_owned(),
            _ => "machines are coming".to_owned(),
        };
        waits.insert(name.clone(), format!("it lacks {count} of {} nodes: {why}", pool.spec.min_nodes));
    }
    waits
}

/// Whether one of BigFleet's own pods would have no node once Karpenter's are gone.
pub(super) fn needs_system_node(cluster: &Cluster, machines: &Machines) -> bool {
    let foreign = cluster.nodes.values().filter(|node| machines.of_node(&node.name).is_none());
    let foreign = foreign.filter_map(|node| Some((node, node.object.as_deref()?)));
    let (of_karpenter, lasting): (Vec<_>, Vec<_>) =
        foreign.partition(|(_, object)| object.labels.contains_key(keys::POOL_KARPENTER));
    let mut pods = of_karpenter.iter().flat_map(|(node, _)| cluster.workload_pods(node));
    pods.any(|pod| {
        pod.pod.spec.labels.get("app.kubernetes.io/part-of").is_some_and(|name| name == "bigfleet")
            && !lasting.iter().any(|(_, object)| matching::allows(&pod.pod.spec, object))
    })
}
