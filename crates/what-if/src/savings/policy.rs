//! The bill of one or more clusters with the commitments and node costs of a fleet policy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_decide::State;
use bigfleet_engine::Facts;
use bigfleet_engine::fleet_policy::{ClusterRules, Commitment, FleetPolicy};
use bigfleet_operator::placement::Labels;
use bigfleet_types::{CapacityType, ClusterId, Machine, MachineId, MachineState, UnixNanos};

use super::groups::Today;
use super::offers::commitment_labels;
use super::plan::{Surroundings, keep_cheaper_groups, plan};
use super::report::{CommitmentShare, NotCounted, PolicyBill, Sum, side};
use super::{Catalogue, Cluster, Entry, Error, Options, labels};
use crate::world::World;

/// A node or a machine.
#[derive(Clone)]
struct Host<'a> {
    entry: &'a Entry,
    capacity_type: CapacityType,
    /// Those of a node in its zone.
    zone_labels: &'a Labels,
}

impl<'a> Host<'a> {
    fn new(entry: &'a Entry, zone_labels: &'a Labels) -> Self {
        Self { entry, capacity_type: entry.capacity_type, zone_labels }
    }
}

/// Compares what clusters cost today and with BigFleet, when they share the commitments of a policy at the time `now`.
///
/// Each cluster has its name in the policy. The policy's limits and providers are ignored. The clusters take the
/// commitments in the given order, and none takes them if that would raise the bill.
///
/// # Errors
/// Every variant of [`Error`].
pub fn policy_bill(
    clusters: &[(&str, &Cluster)],
    (catalogue, options): (&Catalogue, &Options),
    policy: &FleetPolicy,
    now: UnixNanos,
) -> Result<PolicyBill, Error> {
    let expired =
        policy.commitments.iter().filter(|one| one.has_expired(now)).map(|one| one.name.to_string());
    let expired = expired.collect();
    let todays =
        clusters.iter().map(|(_, cluster)| Today::of(cluster, catalogue, options).map_err(Error::Incomplete));
    let todays = todays.collect::<Result<Vec<_>, _>>()?;
    let (commitments, not_counted) = checked(policy, now, catalogue, &todays);
    let policy = prices_of(policy, commitments);
    let ids = Vec::from_iter(clusters.iter().map(|(name, _)| ClusterId::trusted(*name)));
    let plan_of = |at: usize, around: &Surroundings| -> Result<Vec<Host<'_>>, Error> {
        let today = &todays[at];
        let [_, mut plan] = plan(clusters[at].1, today, (catalogue, options), around)?;
        if around.policy.is_none() {
            plan.kept.append(&mut keep_cheaper_groups(today, &plan.kept, &mut plan.machines));
        }
        let bought = plan.machines.iter();
        let bought = bought.filter_map(|one| {
            let neighbour = today.nodes().find(|node| node.zone == &*one.zone)?;
            Some(Host::new(
                catalogue.find(&one.instance_type, Some(one.capacity_type), &one.zone)?,
                neighbour.labels,
            ))
        });
        Ok(nodes(today, Some(&plan.kept)).chain(bought).collect())
    };
    let uses = |plans: &[Vec<Host<'_>>]| bill(hosts(&ids, plans, &policy.commitments), &policy);
    let bill = |plans: &[Vec<Host<'_>>]| uses(plans).map(|(sum, _)| sum);

    let today = Vec::from_iter(todays.iter().map(|today| nodes(today, None).collect::<Vec<_>>()));
    let alone = (0..clusters.len()).map(|at| plan_of(at, &Surroundings::default()));
    let mut plans = alone.collect::<Result<Vec<_>, _>>()?;
    let (before, at_list_prices) = (bill(&today)?, bill(&plans)?);
    let mut best = at_list_prices;
    for at in 0..clusters.len() {
        let mut others = plans.clone();
        let protected = BTreeSet::from_iter(todays[at].protected.iter().map(|one| &*one.node));
        others[at] = nodes(&todays[at], Some(&protected)).collect();
        // The planned cluster has another name, so that its protected nodes are in a cluster that reports nothing.
        let mut own = FleetPolicy::clone(&policy);
        // Reserved nodes stay in any plan.
        own.commitments = policy.commitments.iter().filter(|one| !one.is_reservation).cloned().collect();
        own.defaults = policy.rules(&ids[at]).clone();
        let silent = vec![ClusterId::trusted("others"); ids.len()];
        let shared = plan_of(
            at,
            &Surroundings {
                policy: Some(Arc::new(own)),
                hosts: hosts(&silent, &others, &policy.commitments),
            },
        )?;
        for candidate in [shared, today[at].clone()] {
            others[at] = candidate;
            let total = bill(&others)?;
            if total.1 < best.1 {
                (plans[at], best) = (others[at].clone(), total);
            }
        }
    }
    let (best, used) = uses(if best.1 <= before.1 { &plans } else { &today })?;
    let shares = policy.commitments.iter().zip(uses(&today)?.1).zip(used);
    let commitments = shares
        .map(|((one, today), bigfleet)| CommitmentShare { name: one.name.to_string(), today, bigfleet })
        .collect();
    let less = |from: Sum| side((from.0 - best.0, from.1 - best.1));
    let unshared = if at_list_prices.1 <= before.1 { at_list_prices } else { before };
    Ok(PolicyBill {
        today: side(before),
        bigfleet: side(best),
        saving: less(before),
        added_by_sharing: less(unshared),
        commitments,
        expired,
        not_counted,
    })
}

/// Divides the commitments that are in force into those whose price can be believed, and the others.
fn checked(
    policy: &FleetPolicy,
    now: UnixNanos,
    catalogue: &Catalogue,
    todays: &[Today<'_>],
) -> (Vec<Commitment>, Vec<NotCounted>) {
    let zones =
        BTreeMap::from_iter(todays.iter().flat_map(Today::nodes).map(|node| (node.zone, node.labels)));
    let offers =
        catalogue.entries().flat_map(|entry| zones.values().map(move |labels| Host::new(entry, labels)));
    let offers = hosts(&[ClusterId::trusted("catalogue")], &[offers.collect()], &policy.commitments);
    let (mut counted, mut others) = (Vec::new(), Vec::new());
    for one in policy.commitments.iter().filter(|one| !one.has_expired(now)) {
        let mut one = one.clone();
        one.provider = None;
        let check = one.check_price(&offers);
        if let Some(problem) = check.problem(&one) {
            others.push(NotCounted {
                name: one.name.to_string(),
                reason: format!("{problem}; {}", check.remedy()),
            });
        } else {
            // Each plan sees only a part of the catalogue, and must not judge it again by that.
            one.is_price_confirmed = true;
            counted.push(one);
        }
    }
    (counted, others)
}

/// Only the node costs of a policy, with these commitments.
fn prices_of(policy: &FleetPolicy, commitments: Vec<Commitment>) -> Arc<FleetPolicy> {
    let node_cost = |rules: &ClusterRules| {
        let own = ClusterRules { node_cost: rules.node_cost, ..ClusterRules::default() };
        Arc::new(own)
    };
    let mut prices = FleetPolicy::default();
    (prices.commitments, prices.defaults) = (commitments.into(), node_cost(&policy.defaults));
    prices.clusters = policy.clusters.iter().map(|(id, rules)| (id.clone(), node_cost(rules))).collect();
    Arc::new(prices)
}

/// Today's nodes, or `only` those and the reserved ones.
fn nodes<'a>(today: &Today<'a>, only: Option<&BTreeSet<&str>>) -> impl Iterator<Item = Host<'a>> {
    let wanted = today
        .nodes()
        .filter(move |node| node.is_reserved || only.is_none_or(|names| names.contains(node.name)));
    wanted.map(|node| match Host::new(node.entry, node.labels) {
        host if node.is_reserved => Host { capacity_type: CapacityType::Reserved, ..host },
        host => host,
    })
}

fn hosts(ids: &[ClusterId], plans: &[Vec<Host<'_>>], commitments: &[Commitment]) -> Vec<Machine> {
    let all = ids.iter().zip(plans).flat_map(|(id, hosts)| hosts.iter().map(move |host| (id, host)));
    let machine =
        |(number, (id, &Host { entry, capacity_type, zone_labels })): (usize, (&ClusterId, &Host<'_>))| {
            let mut all = entry.labels.clone();
            all.extend(commitment_labels(commitments, entry, zone_labels));
            Machine {
                zone: labels::zone(zone_labels).into(),
                instance_type: entry.instance_type.as_str().into(),
                capacity_type,
                price: entry.price,
                resources: entry.resources.clone(),
                cluster: Some(id.clone()),
                ..Machine::new(MachineId::trusted(format!("host-{number}")), MachineState::Configured)
            }
            .with_labels(all.into_iter().map(|(key, value)| (key.into(), value.into())).collect())
        };
    all.enumerate().map(machine).collect()
}

/// The bill, and the part of each commitment that is used.
fn bill(hosts: Vec<Machine>, policy: &Arc<FleetPolicy>) -> Result<(Sum, Vec<f64>), Error> {
    let (mut state, count) = (State::default(), i64::try_from(hosts.len()).unwrap_or(i64::MAX));
    state.input.fleet = hosts.into_iter().map(|host| (host, Facts::default())).collect();
    state.placement.fleet_policy = Some(policy.clone());
    let outcome = World::new(&state).run_to_rest(None)?;
    Ok(((count, outcome.price()), outcome.commitment_uses))
}
