//! What a move onto existing nodes saves.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::NanoDollars;

use super::Offers;
use crate::placement::assignments::Owner;
use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::obstacle::Obstacle;
use crate::placement::disruption::payback::Payback;
use crate::placement::model::cluster::NodeState;

/// Whether a node stays only if pods move there.
pub(super) fn would_be_released(context: DisruptionContext<'_>, offers: &Offers, node: &NodeState) -> bool {
    offers.is_unused(context, node) && (offers.disruptions.is_target(&node.name) || !context.is_spare(node))
}

/// The destinations that would be released if they did not get the pods of `sources`.
pub(super) fn kept_for<'a>(
    context: DisruptionContext<'_>,
    offers: &Offers,
    sources: &[&NodeState],
    destinations: impl Iterator<Item = &'a NodeState>,
) -> BTreeSet<&'a Arc<str>> {
    let is_other = |owner: &Owner| matches!(owner, Owner::Offered(node) | Owner::Evicted(node) if sources.iter().all(|own| own.name != *node));
    let stays_for_them = |node: &&NodeState| {
        would_be_released(context, offers, node) && !context.table().owners(&node.name).any(is_other)
    };
    destinations.filter(stays_for_them).map(|node| &node.name).collect()
}

/// The rule for every move that is made for its saving.
///
/// # Errors
/// Emptying `sources` onto `destinations` saves nothing, or too little for the evictions that `payback` counts.
pub(in crate::placement::disruption) fn check_saving(
    context: DisruptionContext<'_>,
    offers: &Offers,
    (sources, destinations): (&[&NodeState], &[&NodeState]),
    payback: impl Fn(&NodeState) -> Payback,
) -> Result<(), Obstacle> {
    let is_return =
        |from: &&NodeState| destinations.iter().any(|to| context.is_preferred(&to.name, &from.name));
    let Some(penalty) = sources.iter().map(|node| context.penalties(node).interruption).max() else {
        return Ok(());
    };
    let cost = |node: &str| Some(context.cost(node, penalty)?.nano());
    let before = sources.iter().map(|node| cost(&node.name)).sum::<Option<i64>>();
    let Some(before) = before.filter(|_| !sources.iter().any(is_return)) else { return Ok(()) };
    let kept = kept_for(context, offers, sources, destinations.iter().copied());
    let saving = before - kept.iter().filter_map(|node| cost(node)).sum::<i64>();
    if let Some(node) = kept.first().filter(|_| saving <= 0) {
        return Err(Obstacle::NoSaving((*node).clone()));
    }
    let paying = sources.iter().filter(|node| !context.is_wanted_elsewhere(&node.name));
    let payback = paying.map(|node| payback(node)).reduce(Payback::and);
    payback.map_or(Ok(()), |payback| {
        payback.check(NanoDollars::from_nano(saving)).map_err(Obstacle::Unprofitable)
    })
}
