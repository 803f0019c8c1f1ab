//! Orders the pools that a pod can use: the highest weight first, then the lowest cost.

use std::cmp::Reverse;

use bigfleet_catalogue::karpenter::{EFA, WITH_EFA};
use bigfleet_types::{PenaltyBucket, is_extended};

use super::requirements::{Conditions, RequirementBuilder, condition};
use super::search::Search;
use super::target::{requests_device, wants_accelerator};
use crate::objects::NodeCondition;
use crate::placement::model::objects::PodSpec;
use crate::placement::model::pool::{Accelerators, Pool};
use crate::placement::model::pools::PoolState;
use crate::placement::model::prices::Prices;

const NO_POOL: &str = "the cluster uses CapacityPools, and the operator sees none; create one, check that their CRD is \
                       installed, or run the operator with --pools=off";

/// The pods that a pool is chosen for.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Batch<'b> {
    pub(crate) pods: usize,
    pub(crate) penalty: PenaltyBucket,
    /// Whether another pod on the same machines asks for an accelerator.
    pub(crate) shares_accelerator: bool,
    /// The pool that machines are coming in. A change of prices or of the number of pods must not buy them again.
    pub(crate) last_pool: Option<&'b str>,
}

/// One way to serve a pod: the builder of a pool, or of none, and the pod's conditions.
pub(super) type Way<'a> = (RequirementBuilder<'a>, Conditions);

impl<'a> RequirementBuilder<'a> {
    pub(crate) fn in_pool(self, pool: &'a PoolState) -> Self {
        Self { pool: Some(pool), ..self }
    }

    /// The prices of a pool's machines, or of all without such a pool.
    pub(crate) fn prices(self, pool: Option<&str>) -> &'a Prices {
        self.pools.get(pool).map_or(&self.supply.prices, |pool| &pool.kinds)
    }

    /// The ways to serve a pod, best first and at least one. `more` are conditions beside its own.
    ///
    /// # Errors
    /// A message for the pod's owner, with each pool's reason.
    pub(super) fn ways(
        self,
        (spec, search): (&PodSpec, &Search<'_>),
        more: &[NodeCondition],
        batch: Batch<'_>,
    ) -> Result<Vec<Way<'a>>, String> {
        if !self.pools.were_used {
            return Ok(self
                .alternatives(spec, search, more, true)?
                .into_iter()
                .map(|one| (self, one))
                .collect());
        }
        let (mut ranked, mut reasons) = (Vec::new(), Vec::new());
        for pool in &self.pools.valid {
            let builder = self.in_pool(pool);
            let usable = match pool.spec.is_static {
                true => Err("it has a fixed number of replicas".to_owned()),
                false => builder.usable_alternatives((spec, search), more, batch, true),
            };
            match usable {
                Ok((cost, alternatives)) => {
                    let is_new = batch.last_pool != Some(&*pool.spec.name);
                    ranked.push(((Reverse(pool.spec.weight), is_new, cost), builder, alternatives));
                }
                Err(why) => reasons.push((&*pool.spec.name, why)),
            }
        }
        if ranked.is_empty() {
            reasons.extend(
                self.pools.invalid.iter().map(|(name, why)| (&**name, format!("it is invalid ({why})"))),
            );
            let reasons = Vec::from_iter(reasons.iter().map(|(name, why)| format!("{name}: {why}")));
            return Err(if reasons.is_empty() {
                NO_POOL.to_owned()
            } else {
                format!("it fits no pool. {}", reasons.join(". "))
            });
        }
        ranked.sort_by_key(|(rank, ..)| *rank);
        Ok(ranked
            .into_iter()
            .flat_map(|(_, builder, all)| all.into_iter().map(move |one| (builder, one)))
            .collect())
    }

    /// The pod's alternatives for which the builder's pool has machines, at least one, and the lowest hourly cost of the
    /// batch among them, in billionths of a dollar.
    ///
    /// # Errors
    /// Why the pod cannot use the pool.
    pub(crate) fn usable_alternatives(
        self,
        (spec, search): (&PodSpec, &Search<'_>),
        more: &[NodeCondition],
        batch: Batch<'_>,
        may_probe: bool,
    ) -> Result<(i128, Vec<Conditions>), String> {
        let Some(pool) = self.pool else { return Ok((0, self.alternatives(spec, search, more, may_probe)?)) };
        pool.spec.check_taints(spec)?;
        if let Some((_, why)) = &pool.problem {
            return Err(why.clone());
        }
        let (mut usable, mut lowest) = (Vec::new(), Err(String::new()));
        let wants_accelerator = batch.shares_accelerator
            || (pool.spec.accelerators == Accelerators::OnRequest && wants_accelerator(spec));
        // Sizes that are close share an estimate.
        let pods = (batch.pods as u64).next_power_of_two();
        let estimate_for = |conditions: &Conditions| {
            let (on_machine, _) = self.resolve(conditions, wants_accelerator)?;
            pool.estimate((on_machine, spec.requests.clone(), batch.penalty, pods), &self.types.zones)
        };
        let mut alternatives = self.alternatives(spec, search, more, may_probe)?;
        if spec.requests.get(EFA) > 0 && pool.chosen_keys.contains(WITH_EFA) {
            alternatives.iter_mut().for_each(|one| one.push(condition(WITH_EFA, "In", ["true"])));
        }
        let mut last_resort = Vec::new();
        if !pool.ordinary.is_empty() && !batch.shares_accelerator && !requests_device(spec) {
            let ordinary = alternatives.iter().map(|one| [&one[..], &pool.ordinary].concat());
            let ordinary = Vec::from_iter(ordinary.filter(|one| estimate_for(one).is_ok()));
            if !ordinary.is_empty() {
                last_resort = std::mem::replace(&mut alternatives, ordinary);
            }
        }
        for conditions in alternatives {
            let estimate = estimate_for(&conditions);
            usable.extend(estimate.is_ok().then_some(conditions));
            lowest = match (lowest, estimate) {
                (Ok(known), Ok(cost)) => Ok(cost.min(known)),
                (Ok(cost), Err(_)) | (Err(_), Ok(cost)) => Ok(cost),
                (Err(first), Err(why)) => Err(if first.is_empty() { why } else { first }),
            };
        }
        // The ordinary types may be sold out. A replacement is one request, and can wait for them.
        if may_probe {
            usable.extend(last_resort.into_iter().filter(|one| estimate_for(one).is_ok()));
        }
        Ok((lowest?, usable))
    }

    /// The NodePool in which Karpenter would buy a machine for a pod, if the gate does not refuse that.
    pub(crate) fn karpenters_choice(self, spec: &PodSpec) -> Option<&'a Pool> {
        // The catalogue may lack Karpenter's machines, so it only counts against a NodePool of which it has some.
        let is_too_small = |pool: &PoolState| {
            let lacks = |name: &str| {
                is_extended(name) && self.supply.prices.has_resource(name) && !pool.kinds.has_resource(name)
            };
            pool.kinds.listed() > 0
                && (pool.kinds.holding(&spec.requests).listed() == 0
                    || spec.requests.iter().any(|(name, _)| lacks(name.as_str())))
        };
        let karpenter = &self.pools.karpenter;
        let first = self.pools.of_karpenter.iter().find(|pool| {
            pool.spec.admits(spec, true).is_ok()
                && !is_too_small(pool)
                && !karpenter.skips(&pool.spec, &spec.requests)
        })?;
        (!karpenter.is_held(&first.spec.name)).then_some(&first.spec)
    }

    /// # Errors
    /// Karpenter buys a machine for this pod, so BigFleet must not.
    pub(super) fn check_karpenter(self, spec: &PodSpec) -> Result<(), String> {
        let Some(Pool { name, .. }) = self.karpenters_choice(spec) else { return Ok(()) };
        Err(match self.pools.karpenter.released.get(&**name) {
            Some(why) => format!("Karpenter buys for the NodePool {name} at present, because {why}"),
            None => format!(
                "Karpenter's NodePool {name} serves it; to move that pool to BigFleet, run `bigfleet migrate take-over`"
            ),
        })
    }
}
