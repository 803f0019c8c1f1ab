//! Finds the nodes that BigFleet would leave alone after a takeover, because their removal saves too little.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::fleet_policy::Commitment;
use bigfleet_operator::placement::{cost_weight, saving_for_evictions};
use bigfleet_types::Machine;

use super::cluster::Pod;
use super::groups::{Priced, Today, group_of};

/// `kept` and `machines` are the plan if evictions were free. A node's pods are taken to cost their share of those machines.
pub(super) fn unprofitable<'a>(
    today: &Today<'a>,
    (kept, machines): (&BTreeSet<&str>, &[Arc<Machine>]),
    commitments: &[Commitment],
) -> BTreeSet<&'a str> {
    let weight = |pod: &Pod| cost_weight(&pod.workload.spec.requests);
    let mut nodes: BTreeMap<&str, (&Priced<'a>, Vec<&Pod>)> = BTreeMap::new();
    let (mut weights, mut prices) = (vec![0.0; today.groups.len()], vec![0.0; today.groups.len()]);
    for (pod, node) in today.pods.iter().filter(|(_, node)| !kept.contains(node.name) && !node.is_reserved) {
        nodes.entry(node.name).or_insert_with(|| (node, Vec::new())).1.push(pod);
        weights[node.group] += weight(pod);
    }
    for machine in machines.iter().filter(|machine| !commitments.iter().any(|one| one.applies_to(machine))) {
        group_of(machine).into_iter().for_each(|group| prices[group] += machine.price.dollars());
    }
    // A saved cluster does not say when it was saved.
    let now = today.pods.iter().filter_map(|(pod, _)| pod.created).max();
    let age = |pod: &&Pod| now.zip(pod.created).map_or(Duration::MAX, |(now, created)| now.since(created));
    let stays = |(node, pods): &(&Priced<'a>, Vec<&Pod>)| {
        let ages = pods.iter().map(age);
        let unchanged = ages.clone().min().unwrap_or_default();
        let share =
            pods.iter().map(|pod| weight(pod)).sum::<f64>() / weights[node.group].max(f64::MIN_POSITIVE);
        let needed = saving_for_evictions(today.groups[node.group].pool, unchanged, ages);
        let is_worth_moving = node.entry.price.dollars() - share * prices[node.group] >= needed;
        pods.iter().any(|pod| pod.workload.spec.runs_once) || !is_worth_moving
    };
    nodes.into_values().filter(stays).map(|(node, _)| node.name).collect()
}
