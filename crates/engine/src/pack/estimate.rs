//! The planner for callers that have a price list and no fleet.

use std::sync::Arc;

use bigfleet_types::{EffectiveCost, NanoDollars, PenaltyBucket, Probability, Resources};

use super::catalog::{Catalog, PodShape};
use super::cost::Cost;
use super::kinds::{Kind, Kinds};
use super::planner;
use crate::model::resource_vector::Dimensions;

/// The machines that a decision would buy for some pods, if each offer were in stock and the pods went where they are
/// planned.
///
/// An offer is the room of one machine and its hourly cost. Pods are given by their requests and number. Returns the
/// position in `offers` of each machine, or `None` if no offer holds some pod. The effort is bounded, to a few
/// milliseconds for a few hundred offers.
#[must_use]
pub fn plan_machines(offers: &[(Resources, NanoDollars)], pods: &[(Resources, u64)]) -> Option<Vec<usize>> {
    let mut dimensions = Dimensions::default();
    let kinds = Kinds::new(offers.iter().map(|(room, cost)| Kind {
        cost: Cost::of((0, EffectiveCost::new(*cost, Probability::ZERO, PenaltyBucket::ZERO), 0)),
        offer: dimensions.vector(room),
    }));
    let shapes =
        pods.iter().map(|(request, _)| PodShape { request: dimensions.vector(request), limit: u64::MAX });
    let catalog = Catalog::new(0, shapes.collect(), true, Arc::new(kinds));
    let counts = Vec::from_iter(pods.iter().map(|(_, count)| *count));
    let stock =
        vec![counts.iter().fold(0, |sum: u64, count| sum.saturating_add(*count)); catalog.kind_count()];
    let plan = Some(planner::plan(&catalog, &stock, &counts).plan).filter(|plan| plan.unserved() == 0)?;
    let kinds = plan.batches.iter().flat_map(|batch| (0..batch.machines).map(|_| batch.kind));
    kinds.map(|kind| catalog.kinds.numbers.iter().position(|number| *number == kind)).collect()
}
