//! What CapacityPools need beside the choice of machines: their nodes' labels, their minimum of nodes, and their status.

mod following;
mod membership;
mod status;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_types::{Group, NanoDollars, ResourceName, Resources, keys};

pub(super) use self::following::Following;
pub(super) use self::membership::{Membership, complete_bootstrap};
pub(super) use self::status::Statuses;
use super::model::cluster::Cluster;
use super::model::listing::ANY_COST;
use super::model::machines::{Binding, Health, Machines};
use super::model::matching;
use super::model::objects::PodSpec;
use super::model::pools::{PoolState, Pools};
use super::model::requests::Penalties;
use super::orders::{Buyer, Orders};
use super::provisioning::assign::Outcome;
use super::provisioning::explanation::Wait;
use super::scheduling::requirements::RequirementBuilder;
use super::scheduling::target::Purpose;

/// How long a node will stay. Those that stay longest make up their pool's minimum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Tenure {
    Lasting,
    Due,
    /// It is due, and nothing but the minimum can keep it.
    Ending,
    Broken,
}

/// What a pool must buy for its minimum.
#[derive(Debug)]
pub(super) enum Lack {
    Nodes(usize),
    /// It has its minimum, and this node goes once it has one more.
    SuccessorOf(Arc<str>),
    /// It has its minimum, and this empty node goes once it has one more of at most this hourly cost.
    CheaperThan(Arc<str>, NanoDollars),
}

/// The nodes that make up each pool's minimum, and what the pools lack. The shard counts the machines that are joining.
/// `tenure` is `None` for a node that is being emptied. `cheaper` is the cost limit of a successor that a node should get.
pub(super) fn minimum(
    (pools, cluster, machines): (&Pools, &Cluster, &Machines),
    tenure: impl Fn(&str) -> Option<Tenure>,
    cheaper: impl Fn(&PoolState, &str) -> Option<NanoDollars>,
) -> (BTreeSet<Arc<str>>, BTreeMap<Arc<str>, Lack>) {
    let (mut kept, mut lacking) = (BTreeSet::new(), BTreeMap::new());
    for state in pools.valid.iter().filter(|pool| pool.spec.min_nodes > 0) {
        let pool = &state.spec;
        let own = machines.all.values().filter(|one| one.pool.as_ref() == Some(&pool.name));
        let own = own.filter(|one| one.health != Health::Joining && one.binding != Binding::Draining);
        let mut members = Vec::from_iter(own.filter_map(|one| {
            let node = one.node.as_ref().and_then(|name| cluster.nodes.get(name));
            let tenure = node.map_or(Some(Tenure::Broken), |node| tenure(&node.name))?;
            let tenure = if one.health == Health::Healthy { tenure } else { Tenure::Broken };
            Some((tenure, !node.is_some_and(|node| cluster.has_workload(node)), one.price(), &one.node))
        }));
        members.sort_unstable();
        members.truncate(pool.min_nodes);
        // One successor at a time, so that a bad image costs one machine.
        let ending = members.iter().find(|(tenure, ..)| *tenure == Tenure::Ending);
        let too_expensive = || {
            let mut lasting = members.iter().rev().filter(|(tenure, ..)| *tenure == Tenure::Lasting);
            lasting.find_map(|(.., node)| {
                node.as_ref().and_then(|node| Some(Lack::CheaperThan(node.clone(), cheaper(state, node)?)))
            })
        };
        let lack = match pool.min_nodes - members.len() {
            0 => ending
                .and_then(|(.., node)| Option::clone(node))
                .map(Lack::SuccessorOf)
                .or_else(too_expensive),
            count => Some(Lack::Nodes(count)),
        };
        lacking.extend(lack.map(|lack| (pool.name.clone(), lack)));
        kept.extend(members.into_iter().filter_map(|(.., node)| node.clone()));
    }
    (kept, lacking)
}

/// Lists one unit for each node that a pool lacks. Returns what the pools below their minimum wait for.
pub(super) fn list_minimum(
    builder: RequirementBuilder<'_>,
    lacking: &BTreeMap<Arc<str>, Lack>,
    orders: &mut Orders,
) -> BTreeMap<Arc<str>, String> {
    let mut waits = BTreeMap::new();
    for (name, lack) in lacking {
        let count = if let Lack::Nodes(count) = lack { *count } else { 1 };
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
                let successor = match lack {
                    Lack::Nodes(_) => None,
                    Lack::SuccessorOf(node) => Some((node, ANY_COST)),
                    Lack::CheaperThan(node, limit) => Some((node, *limit)),
                };
                if let Some((node, limit)) = successor {
                    // As a replacement it may pass a limit by one machine.
                    (row.max_effective_cost, row.grows_pool) = (Some(limit), builder.supply.holds_pods(name));
                    row.purpose = Some(format!("replaces {node}, which its pool's minimum needs").into());
                }
                // The shard compares the DaemonSets' CPU with a machine's only for a unit that requests some.
                let key = Arc::new(row.unit(&Resources::from_amounts([(ResourceName::new("cpu"), 1)]), 1));
                let row = (0..count).fold(0, |_, _| orders.order(Buyer::Minimum, &row, &key, 0));
                Outcome::Listed { key, row, position: 0, short: true }
            }
            Err(why) => Outcome::Blocked(why.into()),
        };
        if !matches!(lack, Lack::Nodes(_)) {
            continue;
        }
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
