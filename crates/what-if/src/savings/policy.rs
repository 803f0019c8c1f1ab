//! The bill of one or more clusters with the commitments and node costs of a fleet policy.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_decide::State;
use bigfleet_engine::Facts;
use bigfleet_engine::fleet_policy::{ClusterRules, Commitment, FleetPolicy};
use bigfleet_types::{ClusterId, Machine, MachineId, MachineState, UnixNanos};

use super::groups::Today;
use super::plan::{Surroundings, keep_cheaper_groups, plan};
use super::report::{NotCounted, PolicyBill, Sum, side};
use super::{Catalogue, Cluster, Entry, Error, Options};
use crate::world::World;

/// The type and zone of a node or machine.
type Host<'a> = (&'a Entry, Arc<str>);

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
    let todays = clusters.iter().map(|(_, cluster)| Today::of(cluster, catalogue).map_err(Error::Incomplete));
    let todays = todays.collect::<Result<Vec<_>, _>>()?;
    let (commitments, not_counted) = checked(policy, now, catalogue, &todays);
    let policy = prices_of(policy, commitments);
    let ids = Vec::from_iter(clusters.iter().map(|(name, _)| ClusterId::trusted(*name)));
    let plan_of = |at: usize, around: &Surroundings| -> Result<Vec<Host<'_>>, Error> {
        let today = &todays[at];
        let mut plan = plan(clusters[at].1, today, (catalogue, options), around)?;
        if around.policy.is_none() {
            plan.kept.append(&mut keep_cheaper_groups(today, &plan.kept, &mut plan.machines));
        }
        let bought = plan.machines.iter();
        let bought = bought.filter_map(|one| {
            Some((catalogue.find(&one.instance_type, Some(one.capacity_type), &one.zone)?, one.zone.clone()))
        });
        Ok(nodes(today, Some(&plan.kept)).chain(bought).collect())
    };
    let bill = |plans: &[Vec<Host<'_>>]| bill(hosts(&ids, plans), &policy);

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
        own.defaults = policy.rules(&ids[at]).clone();
        let silent = vec![ClusterId::trusted("others"); ids.len()];
        let shared =
            plan_of(at, &Surroundings { policy: Some(Arc::new(own)), hosts: hosts(&silent, &others) })?;
        for candidate in [shared, today[at].clone()] {
            others[at] = candidate;
            let total = bill(&others)?;
            if total.1 < best.1 {
                (plans[at], best) = (others[at].clone(), total);
            }
        }
    }
    let best = if best.1 <= before.1 { best } else { before };
    let less = |from: Sum| side((from.0 - best.0, from.1 - best.1));
    let unshared = if at_list_prices.1 <= before.1 { at_list_prices } else { before };
    Ok(PolicyBill {
        today: side(before),
        bigfleet: side(best),
        saving: less(before),
        added_by_sharing: less(unshared),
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
    let zones = BTreeSet::from_iter(todays.iter().flat_map(Today::nodes).map(|node| node.zone));
    let offers =
        catalogue.entries().flat_map(|entry| zones.iter().map(move |zone| (entry, Arc::from(*zone))));
    let offers = hosts(&[ClusterId::trusted("catalogue")], &[offers.collect()]);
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

/// Today's nodes, or `only` those.
fn nodes<'a>(today: &Today<'a>, only: Option<&BTreeSet<&str>>) -> impl Iterator<Item = Host<'a>> {
    today
        .nodes()
        .filter(move |node| only.is_none_or(|names| names.contains(node.name)))
        .map(|node| (node.entry, node.zone.into()))
}

fn hosts(ids: &[ClusterId], plans: &[Vec<Host<'_>>]) -> Vec<Machine> {
    let all = ids.iter().zip(plans).flat_map(|(id, entries)| entries.iter().map(move |entry| (id, entry)));
    let host = |(number, (id, (entry, zone))): (usize, (&ClusterId, &Host<'_>))| {
        Machine {
            zone: zone.clone(),
            instance_type: entry.instance_type.as_str().into(),
            capacity_type: entry.capacity_type,
            price: entry.price,
            resources: entry.resources.clone(),
            cluster: Some(id.clone()),
            ..Machine::new(MachineId::trusted(format!("host-{number}")), MachineState::Configured)
        }
        .with_labels(
            entry.labels.iter().map(|(key, value)| (key.as_str().into(), value.as_str().into())).collect(),
        )
    };
    all.enumerate().map(host).collect()
}

fn bill(hosts: Vec<Machine>, policy: &Arc<FleetPolicy>) -> Result<Sum, Error> {
    let (mut state, count) = (State::default(), i64::try_from(hosts.len()).unwrap_or(i64::MAX));
    state.input.fleet = hosts.into_iter().map(|host| (host, Facts::default())).collect();
    state.placement.fleet_policy = Some(policy.clone());
    Ok((count, World::new(&state).run_to_rest(None)?.price()))
}
