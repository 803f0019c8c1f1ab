//! The record of one disruption, and the table that owns all of them. Only [`super::lifecycle`] changes a record.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::context::DisruptionContext;
use super::evacuation::Evacuation;
use super::payback::horizon;
use super::purchase::Purchase;
use crate::objects::Uid;
use crate::placement::model::cluster::ByNode;
use crate::placement::model::reason::{Cause, Reason, Rollout};
use crate::placement::orders::{Buyer, Orders};

/// Some nodes that are to be removed, and the new ones that replace them, if any.
#[derive(Debug)]
pub(super) struct Disruption {
    pub(super) cause: Cause,
    /// That of its sources, as in [`Rollout::pool`].
    pub(super) pool: Option<Arc<str>>,
    /// For how long its saving was expected to last when it was decided.
    pub(super) horizon: Duration,
    pub(super) sources: Vec<(Arc<str>, Move)>,
    /// The new nodes that have joined, and are kept for the pods of `sources`.
    pub(super) targets: Vec<Arc<str>>,
    pub(super) stage: Stage,
}

#[derive(Debug)]
pub(super) enum Stage {
    /// The roll-up asks for machines, and not all have joined.
    Requested(Box<Purchase>),
    /// Each source goes through its [`Move`].
    Moving {
        /// When the targets had joined, or a source was last offered or being emptied.
        progress: UnixNanos,
    },
    /// A due node is empty, and the pods of these workloads are not Ready elsewhere yet.
    Verifying(Vec<Uid>),
}

impl Stage {
    pub(super) fn moving(now: UnixNanos) -> Self {
        Self::Moving { progress: now }
    }
}

/// The progress of one source.
#[derive(Debug)]
pub(super) enum Move {
    /// It waits for its machines, or for an obstacle to end.
    Waiting,
    /// The shard may propose it. Offers choose their destinations in the order of `turn`. `pods` is the number of its pods at
    /// the last check.
    Offered { cause: Cause, turn: u64, pods: usize },
    /// It is cordoned, and is being emptied and shut down.
    Evicting(Evacuation),
    /// It is reported as drained.
    Drained(Evacuation),
}

impl Move {
    /// Why the node is offered or cordoned. A source of a replacement may also go as underused.
    pub(super) fn cause(&self) -> Option<Cause> {
        match self {
            Self::Waiting => None,
            Self::Offered { cause, .. } => Some(*cause),
            Self::Evicting(evacuation) | Self::Drained(evacuation) => Some(evacuation.cause),
        }
    }

    /// Whether it is offered or being emptied.
    pub(super) fn is_active(&self) -> bool {
        matches!(self, Self::Offered { .. } | Self::Evicting(_))
    }

    pub(super) fn evacuation(&self) -> Option<&Evacuation> {
        if let Self::Evicting(evacuation) | Self::Drained(evacuation) = self {
            Some(evacuation)
        } else {
            None
        }
    }
}

impl Disruption {
    pub(super) fn new(
        context: DisruptionContext<'_>,
        cause: Cause,
        sources: Vec<Arc<str>>,
        targets: Vec<Arc<str>>,
        stage: Stage,
    ) -> Self {
        let pool = sources.first().and_then(|node| context.rollout_pool(node));
        let nodes = sources.iter().filter_map(|name| context.cluster.nodes.get(name));
        let horizon = nodes.map(|node| horizon(context, node)).max().unwrap_or_default();
        let sources = sources.into_iter().map(|node| (node, Move::Waiting)).collect();
        Self { cause, pool, horizon, sources, targets, stage }
    }

    pub(super) fn rollout(&self) -> Rollout {
        Rollout { reason: self.cause.reason, pool: self.pool.clone() }
    }

    pub(super) fn names(&self) -> Vec<Arc<str>> {
        self.sources.iter().map(|(node, _)| node.clone()).collect()
    }

    pub(super) fn purchase(&self) -> Option<&Purchase> {
        if let Stage::Requested(purchase) = &self.stage { Some(purchase) } else { None }
    }

    /// Whether machines are requested for it, or have joined.
    pub(super) fn is_replacement(&self) -> bool {
        self.purchase().is_some() || !self.targets.is_empty()
    }

    /// Whether it takes a place in the budgets although none of its nodes is offered. One that waits for a limit of the
    /// fleet policy must not hold up those that need no machine.
    pub(super) fn is_preparing(&self) -> bool {
        self.is_replacement()
            && self.purchase().is_none_or(|purchase| purchase.limit.is_none())
            && !self.sources.is_empty()
            && !self.sources.iter().any(|(_, step)| step.is_active())
            && self.sources.iter().any(|(_, step)| matches!(step, Move::Waiting))
    }
}

/// Identifies a record. Older records have lower numbers.
pub(super) type Id = u64;

#[derive(Debug, Default)]
pub(super) struct Disruptions {
    records: BTreeMap<Id, Disruption>,
    last: Id,
    by_source: ByNode<Id>,
    /// The number of records of each target.
    targets: ByNode<usize>,
    offered: BTreeSet<Arc<str>>,
}

impl Disruptions {
    pub(super) fn insert(&mut self, record: Disruption) {
        self.last += 1;
        self.put(self.last, record);
    }

    /// Removes a record, so that it can be changed and [put](Self::put) back.
    pub(super) fn take(&mut self, id: Id) -> Option<Disruption> {
        let record = self.records.remove(&id)?;
        for (node, _) in &record.sources {
            self.by_source.remove(node);
            self.offered.remove(node);
        }
        for node in &record.targets {
            if let Some(count) = self.targets.remove(node).filter(|count| *count > 1) {
                self.targets.insert(node.clone(), count - 1);
            }
        }
        Some(record)
    }

    /// Stores a record, without the sources that have nothing to wait for. One that has nothing left is dropped.
    pub(super) fn put(&mut self, id: Id, mut record: Disruption) {
        if !record.is_replacement() {
            record.sources.retain(|(_, step)| !matches!(step, Move::Waiting));
            if record.sources.is_empty() && !matches!(record.stage, Stage::Verifying(_)) {
                return;
            }
        }
        for (node, step) in &record.sources {
            let other = self.by_source.insert(node.clone(), id);
            debug_assert!(other.is_none(), "{node} is the source of two disruptions");
            self.offered.extend(matches!(step, Move::Offered { .. }).then(|| node.clone()));
        }
        record.targets.iter().for_each(|node| *self.targets.entry(node.clone()).or_default() += 1);
        self.records.insert(id, record);
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Disruption> {
        self.records.values()
    }

    pub(super) fn ids(&self, wanted: impl Fn(&Disruption) -> bool) -> Vec<Id> {
        self.records.iter().filter(|(_, record)| wanted(record)).map(|(id, _)| *id).collect()
    }

    pub(super) fn get(&self, id: Id) -> Option<&Disruption> {
        self.records.get(&id)
    }

    pub(super) fn id_of(&self, source: &str) -> Option<Id> {
        self.by_source.get(source).copied()
    }

    pub(super) fn of(&self, source: &str) -> Option<&Disruption> {
        self.records.get(self.by_source.get(source)?)
    }

    pub(super) fn step(&self, source: &str) -> Option<&Move> {
        self.of(source)?.sources.iter().find(|(node, _)| &**node == source).map(|(_, step)| step)
    }

    /// All sources, by name.
    pub(super) fn steps(&self) -> impl Iterator<Item = (&Arc<str>, &Move)> {
        self.by_source.keys().filter_map(|node| Some((node, self.step(node)?)))
    }

    /// The cordoned sources, by name.
    pub(super) fn evacuations(&self) -> impl Iterator<Item = (&Arc<str>, &Evacuation)> {
        self.steps().filter_map(|(node, step)| Some((node, step.evacuation()?)))
    }

    pub(super) fn evacuation(&self, source: &str) -> Option<&Evacuation> {
        self.step(source)?.evacuation()
    }

    pub(super) fn evacuation_mut(&mut self, source: &str) -> Option<&mut Evacuation> {
        let sources = &mut self.records.get_mut(self.by_source.get(source)?)?.sources;
        match sources.iter_mut().find(|(node, _)| &**node == source)? {
            (_, Move::Evicting(evacuation) | Move::Drained(evacuation)) => Some(evacuation),
            _ => None,
        }
    }

    pub(super) fn purchases(&self) -> impl Iterator<Item = &Purchase> {
        self.all().filter_map(Disruption::purchase)
    }

    /// Lists the units of the machines that have not joined.
    pub(super) fn order_machines(&self, orders: &mut Orders) {
        for (id, record) in &self.records {
            let Some(Purchase { request, .. }) = record.purchase() else { continue };
            for unit in &request.units {
                orders.order(Buyer::Replacement(*id), &request.row, unit, 0);
            }
        }
    }

    pub(super) fn offered(&self) -> &BTreeSet<Arc<str>> {
        &self.offered
    }

    pub(super) fn is_target(&self, node: &str) -> bool {
        self.targets.contains_key(node)
    }

    pub(super) fn targets_of(&self, source: &str) -> &[Arc<str>] {
        self.of(source).map_or(&[], |record| &record.targets)
    }

    /// The nodes that are offered or being emptied, and the due ones whose pods are not Ready yet, which have no name.
    pub(super) fn active(&self) -> impl Iterator<Item = (Option<&Arc<str>>, Reason, &Disruption)> {
        self.all().flat_map(|record| {
            let sources = record.sources.iter().filter(|(_, step)| step.is_active());
            let sources =
                sources.filter_map(move |(node, step)| Some((Some(node), step.cause()?.reason, record)));
            sources.chain(matches!(record.stage, Stage::Verifying(_)).then_some((
                None,
                record.cause.reason,
                record,
            )))
        })
    }

    /// Whether a due node is offered or being emptied, or its pods are not Ready yet.
    pub(super) fn is_renewing(&self) -> bool {
        self.active().any(|(_, reason, _)| reason.is_due())
    }

    /// Asserts, in debug builds, what must hold after every plan.
    pub(super) fn assert_consistent(&self) {
        if !cfg!(debug_assertions) {
            return;
        }
        let sources: usize = self.all().map(|record| record.sources.len()).sum();
        assert_eq!(sources, self.by_source.len(), "a node is the source of two disruptions");
        assert!(self.offered.iter().all(|node| !self.is_target(node)), "an offered node is a target");
        let rows = BTreeSet::from_iter(self.purchases().map(|purchase| purchase.request.number));
        assert_eq!(rows.len(), self.purchases().count(), "two disruptions own one requested row");
        let mut buying = self.all().filter(|record| record.purchase().is_some());
        assert!(
            buying.all(|record| record.sources.iter().all(|(_, step)| matches!(step, Move::Waiting))),
            "a node is being removed before its machines have joined"
        );
    }
}
