//! Limits how many nodes are emptied at once. Replacements start slowly, so that a bad change does not spread.

use std::collections::BTreeMap;

use bigfleet_types::UnixNanos;

use super::context::DisruptionContext;
use super::holds::Holds;
use super::obstacle::Obstacle;
use super::record::{Disruption, Disruptions};
use crate::placement::model::machines::Binding;
use crate::placement::model::policy::Limit;
use crate::placement::model::reason::{Reason, Rollout};

#[derive(Debug, Default)]
pub(super) struct Budgets {
    /// Those that count every node of the cluster.
    limits: Vec<Limit>,
    /// Those that count the nodes of one pool, or with an empty name those of none.
    by_pool: BTreeMap<String, Vec<Limit>>,
    /// How many nodes may be replaced at once, after a slow start.
    widths: BTreeMap<Rollout, usize>,
}

/// Until when a rollout waits, because its last replacements have failed.
pub(super) fn backoff(holds: &Holds, now: UnixNanos, rollout: &Rollout) -> Option<UnixNanos> {
    holds.backoff(rollout).map(|(_, until)| until).filter(|until| now < *until)
}

impl Budgets {
    /// Evaluates the windows and percentages. Returns whether a limit has changed.
    pub(super) fn refresh(&mut self, context: DisruptionContext<'_>) -> bool {
        // A machine that was added for a replacement must not widen the budget.
        let machines = context.machines.all.values();
        let mut sizes = BTreeMap::from([("", 0)]);
        sizes.extend(context.pools.valid.iter().map(|pool| (&*pool.spec.name, 0)));
        for one in machines {
            let pool = one.pool_in_force(context.pools).unwrap_or_default();
            *sizes.entry(pool).or_default() += usize::from(one.was_used && one.binding != Binding::Draining);
        }
        let mut limits = context.config.disruption.limits(context.now, sizes.values().sum());
        limits.retain(|limit| !limit.is_default);
        limits.extend(context.frozen_until().map(|_| Limit {
            nodes: 0,
            reasons: Reason::ALL.into(),
            is_default: false,
        }));
        let of_pool = |(name, size): (&str, usize)| {
            let mut limits =
                context.pools.policy(Some(name).filter(|name| !name.is_empty())).limits(context.now, size);
            limits.retain(|limit| limit.is_default || !name.is_empty());
            (name.to_owned(), limits)
        };
        let by_pool = sizes.into_iter().map(of_pool).collect();
        (std::mem::replace(&mut self.limits, limits) != self.limits)
            | (std::mem::replace(&mut self.by_pool, by_pool) != self.by_pool)
    }

    /// The limits of a node for a reason, each with the pool whose nodes it counts if it does not count all.
    fn of<'c>(
        &self,
        context: DisruptionContext<'c>,
        node: &str,
        reason: Reason,
    ) -> impl Iterator<Item = (&Limit, Option<&'c str>)> {
        let pool = context.pool(node).unwrap_or_default();
        // Without a node, the question is about the whole cluster.
        let own = self
            .by_pool
            .get(pool)
            .filter(|_| !(node.is_empty() && context.pools.were_used))
            .into_iter()
            .flatten();
        let all =
            self.limits.iter().map(|limit| (limit, None)).chain(own.map(move |limit| (limit, Some(pool))));
        all.filter(move |(limit, _)| limit.reasons.contains(&reason))
    }

    /// The budgets that name no reason, which also bound preemption: how many nodes may go at once, and the pool whose
    /// nodes count if not all do.
    pub(super) fn general(&self) -> Vec<(usize, Option<&str>)> {
        let of_pools =
            self.by_pool.iter().flat_map(|(pool, limits)| limits.iter().map(|limit| (limit, Some(&**pool))));
        let all = self.limits.iter().map(|limit| (limit, None)).chain(of_pools);
        let is_general = |limit: &Limit| {
            [Reason::Drifted, Reason::Underused, Reason::Empty].iter().all(|one| limit.reasons.contains(one))
        };
        all.filter(|(limit, _)| is_general(limit)).map(|(limit, pool)| (limit.nodes, pool)).collect()
    }

    /// Whether a budget of zero applies.
    pub(super) fn forbids(&self, context: DisruptionContext<'_>, node: &str, reason: Reason) -> bool {
        self.of(context, node, reason).any(|(limit, _)| limit.nodes == 0)
    }

    /// Whether a budget of zero applies to a pool's nodes for one of these reasons.
    pub(super) fn forbids_in_pool(&self, pool: &str, reasons: &[Reason]) -> bool {
        let mut all = self.limits.iter().chain(self.by_pool.get(pool).into_iter().flatten());
        all.any(|limit| limit.nodes == 0 && reasons.iter().any(|reason| limit.reasons.contains(reason)))
    }

    /// Whether each budget of a node allows more than are `taken`, in a pool or in the whole cluster.
    pub(super) fn has_room(
        &self,
        context: DisruptionContext<'_>,
        node: &str,
        reason: Reason,
        taken: impl Fn(Option<&str>) -> usize,
    ) -> bool {
        self.of(context, node, reason).all(|(limit, pool)| taken(pool) < limit.nodes)
    }

    /// # Errors
    /// What keeps the node from being removed for this reason now.
    pub(super) fn admit(
        &self,
        context: DisruptionContext<'_>,
        (disruptions, holds): (&Disruptions, &Holds),
        node: &str,
        reason: Reason,
    ) -> Result<(), Obstacle> {
        if let Some(until) = context.frozen_until() {
            return Err(Obstacle::Held("the fleet policy has frozen disruption".to_owned(), Some(until)));
        }
        let record = disruptions.of(node).filter(|record| record.is_replacement());
        context.check_pool(node, reason, record.is_some_and(|record| !record.cause.reason.is_due()))?;
        // A node that has its machine does not wait for others that have theirs, or none would go after a budget shrank.
        let has_machine =
            record.is_some_and(|record| record.purchase().is_none_or(|purchase| purchase.limit.is_none()));
        let is_full = |nodes: usize, reasons: &[Reason], pool: Option<&str>| {
            let others =
                disruptions.active().filter(|(other, ..)| other.is_none_or(|other| &**other != node));
            let preparing = disruptions.all().filter(|record| !has_machine && record.is_preparing());
            let all = others.map(|(_, reason, record)| (reason, record));
            let all = all.chain(preparing.map(|record| (record.cause.reason, record)));
            let is_in_pool =
                |record: &Disruption| pool.zip(record.pool.as_deref()).is_none_or(|(pool, own)| pool == own);
            all.filter(|(reason, record)| reasons.contains(reason) && is_in_pool(record)).count() >= nodes
        };
        let rollout = context.rollout(node, reason);
        let mut limits = self.of(context, node, reason);
        if reason.is_due() && context.is_mass_failure() {
            Err(Obstacle::MassFailure)
        } else if let Some((limit, _)) = limits.find(|(one, pool)| is_full(one.nodes, &one.reasons, *pool)) {
            Err(Obstacle::Budget(reason, limit.nodes))
        } else if !reason.is_due() {
            Ok(())
        } else if let Some(until) = backoff(holds, context.now, &rollout) {
            Err(Obstacle::Backoff(reason, until))
        } else if is_full(self.width(holds, &rollout), &[reason], rollout.pool.as_deref()) {
            Err(Obstacle::Unproven)
        } else {
            Ok(())
        }
    }

    fn width(&self, holds: &Holds, rollout: &Rollout) -> usize {
        let is_unproven = rollout.reason == Reason::Drifted || holds.backoff(rollout).is_some();
        self.widths.get(rollout).copied().unwrap_or(if is_unproven { 1 } else { usize::MAX })
    }

    /// Allows one more replacement at a time, after one has worked.
    pub(super) fn widen(&mut self, holds: &Holds, rollout: &Rollout) {
        self.widths.insert(rollout.clone(), self.width(holds, rollout).saturating_add(1));
    }

    pub(super) fn restart_slowly(&mut self, restarts: impl Fn(&Rollout) -> bool) {
        self.widths.retain(|rollout, _| !restarts(rollout));
    }
}
