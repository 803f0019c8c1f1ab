//! Publishes the verdicts on units: to operators as a `PlacementUpdate`, to inspection services and as
//! metrics.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_engine::{ActionKind, Packing};
use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::{NoteKind, PlacementUpdate, RowVerdict, ShardMessage};
use bigfleet_types::{ClusterId, Machine, MachineState, NeedKey, UnixNanos};
use prost::Message as _;

use crate::control::handler::handler;
use crate::control::state::inventory::record::Record;
use crate::control::state::results::unit_verdicts::RowInputs;
use crate::control::state::{
    BufferedEngine, Context, CycleResults, Demand, Effects, Inventory, Operators, Placement, Providers,
    Restrictions, SentCaches, Sessions,
};
use crate::convert::count;
use crate::frames::{note_kind, reason, row_verdict};
use crate::io::{Lane, Output};
use crate::metrics::UNSERVED_REASONS;

/// The most bytes of verdicts in one update. A frame above the transport's limit would end the session
/// repeatedly, so further rows get their verdict once earlier ones are served.
const MAX_ROW_BYTES: usize = bigfleet_net::limits::OPERATOR_FRAME_BYTES / 2;

handler! {
    /// Publishes the placement results of a cycle.
    struct VerdictPublisher {
        reads {
            ctx: Context,
            inventory: Inventory,
            engine: BufferedEngine,
            sessions: Sessions,
            placement: Placement,
            operators: Operators,
            providers: Providers,
            restrictions: Restrictions,
            demand: Demand,
        }
        writes { effects: Effects, results: CycleResults, sent: SentCaches }
    }
}

impl VerdictPublisher<'_> {
    /// Publishes the packings of the current decision. Call it after its obstacles were found, and before any of its
    /// actions has started.
    pub(crate) fn publish_verdicts(&mut self, now: UnixNanos) {
        let mut published = std::mem::take(&mut self.results.verdicts);
        let (mut undelivered, mut refused) = (self.being_acquired(), BTreeSet::new());
        let mut unserved = [0_i64; UNSERVED_REASONS.len()];
        let listed = self.engine.last().packings.iter().filter(|packing| !packing.units.is_empty());
        let mut rows = Vec::new();
        for packing in listed {
            let (key, inputs) = (&packing.key, self.inputs(now, packing));
            match inputs.undelivered {
                0 => undelivered.remove(key),
                n => undelivered.insert(key.clone(), u32::try_from(n).unwrap_or(u32::MAX)),
            };
            if !inputs.is_replacement {
                for unit in &packing.units {
                    unserved[reason(unit.reason).1] += count(unit.unserved);
                }
            } else if packing.units.iter().any(|unit| unit.unserved > 0) {
                refused.insert(key.cluster.clone());
            }
            rows.push((packing, inputs));
        }
        let verdict = |packing: &Packing, inputs: &RowInputs| RowVerdict {
            note: inputs.note.clone(),
            note_kind: inputs.note_kind.into(),
            unavailable: inputs.unavailable.clone(),
            ..row_verdict(packing, |id| self.inventory.machine(id))
        };
        let changed = published.update(rows, verdict, (self.demand.pending().clone(), undelivered));
        let view = published.view().clone();
        let metrics = &self.ctx.metrics;
        for (reason, pods) in UNSERVED_REASONS.into_iter().zip(unserved) {
            metrics.unserved_pods.get_or_create(&[("reason", reason)]).set(pods);
        }
        metrics.pending_pods.set(count(view.pending.values().map(|row| row.pending_pods).sum::<u64>()));
        metrics.blocked_pods.set(count(view.pending.values().map(|row| row.blocked_pods).sum::<u64>()));
        metrics.machines_awaiting_repair.set(self.inventory.gauges().awaiting_repair());
        self.send_price_lists(now, refused, &view.verdicts);
        self.send_placement_updates(now, &view.verdicts, changed);
        debug_assert!(view.undelivered.values().all(|machines| *machines > 0), "zero counts are left out");
        self.results.verdicts = published;
    }

    fn inputs(&self, now: UnixNanos, packing: &Packing) -> RowInputs {
        let key = &packing.key;
        let placed = packing.units.iter().flat_map(|unit| &unit.machines);
        let ids = BTreeSet::from_iter(placed.map(|placed| &placed.machine));
        let records = Vec::from_iter(ids.into_iter().filter_map(|id| self.inventory.get(id)));
        let is_delivered = |machine: &Machine| {
            machine.state == MachineState::Configured && machine.cluster.as_ref() == Some(&key.cluster)
        };
        let undelivered =
            Vec::from_iter(records.iter().map(|record| &*record.machine).filter(|one| !is_delivered(one)));
        let is_unserved = packing.units.iter().any(|unit| unit.unserved > 0);
        let (note, note_kind) =
            match (self.results.obstacle(key), self.engine.decided().replacement_limit(key)) {
                (Some(obstacle), _) => (obstacle.message.to_string(), obstacle.kind),
                (None, Some(limit)) if is_unserved => (limit.to_string(), note_kind(limit)),
                (None, _) => self
                    .delay(now, &key.cluster, &undelivered)
                    .map(|note| (note, NoteKind::Other))
                    .unwrap_or_default(),
            };
        let profiles = self.demand.get(&key.cluster).map(|demand| &demand.rows.profiles);
        let used = profiles.and_then(|profiles| profiles.get(&key.fingerprint));
        let unavailable =
            used.map(|used| self.restrictions.avoidance.unavailable(&key.cluster, &used.profile));
        let machine = |record: &&Record| {
            (record.machine.instance_type.clone(), record.machine.zone.clone(), record.is_billed())
        };
        RowInputs {
            note,
            note_kind,
            unavailable: unavailable.unwrap_or_default(),
            machines: records.iter().map(machine).collect(),
            undelivered: undelivered.len(),
            is_replacement: self.demand.is_replacement(key),
        }
    }

    /// By Need, the machines that are about to be acquired or are being created or configured.
    fn being_acquired(&self) -> BTreeMap<NeedKey, u32> {
        let mut counts: BTreeMap<NeedKey, u32> = BTreeMap::new();
        for verdict in
            self.results.open_verdicts.iter().filter(|verdict| verdict.bootstraps + verdict.provisions > 0)
        {
            counts.insert(verdict.key.clone(), verdict.bootstraps + verdict.provisions);
        }
        let actions =
            self.inventory.in_flight().filter_map(|(_, in_flight)| Some(&in_flight.work.as_ref()?.action));
        let acquisitions = actions.filter(|action| action.kind != ActionKind::Preempt);
        for key in acquisitions.filter_map(|action| action.need_key.as_ref()) {
            *counts.entry(key.clone()).or_default() += 1;
        }
        counts
    }

    /// Why the machines that still need a provider call do not get it.
    fn delay(&self, now: UnixNanos, cluster: &ClusterId, undelivered: &[&Machine]) -> Option<String> {
        undelivered.iter().find(|machine| machine.state != MachineState::Configuring)?;
        let obstacle = self
            .providers
            .halted_by(self.ctx, now)
            .or_else(|| self.operators.bootstrap_obstacle(self.ctx, self.sessions, now, cluster));
        obstacle.map(|obstacle| obstacle.message.to_string())
    }

    /// The operator tells pods that a listed machine is joining, so one that the provider has not accepted to
    /// create is left out. Its pods still count as served.
    ///
    /// A verdict with a note keeps all machines, because pods are then told of the delay instead. So does a
    /// replacement, which has no pending pod and which the operator gives up if no machine is named.
    fn for_operator(&self, key: &NeedKey, verdict: &RowVerdict) -> RowVerdict {
        let mut verdict = verdict.clone();
        if verdict.note.is_empty() && !self.demand.is_replacement(key) {
            let is_coming = |id: &str| self.inventory.get_by_str(id).is_some_and(Record::is_billed);
            verdict.units.iter_mut().for_each(|unit| unit.machines.retain(|one| is_coming(&one.machine_id)));
        }
        verdict
    }

    /// Sends prices to the clusters that ask for them and lack the present ones, as far as the rate allows. Those with
    /// `verdicts` have pods that wait, and go first.
    fn send_price_lists(
        &mut self,
        now: UnixNanos,
        refused: BTreeSet<ClusterId>,
        verdicts: &BTreeMap<NeedKey, RowVerdict>,
    ) {
        let SentCaches { prices, updates, .. } = &mut *self.sent;
        let counts = self.inventory.capacity_counts();
        let asking = |cluster: &ClusterId| {
            let known = self.placement.reports.get(cluster).filter(|known| known.report.wants_prices)?;
            (self.sessions.of(cluster) == Some(known.position.session)).then_some(known)
        };
        prices.watch_stock(now, refused, (counts, &self.restrictions.avoidance));
        prices.refresh(now, counts);
        for (cluster, known) in updates.stale.iter().filter_map(|cluster| Some((cluster, asking(cluster)?))) {
            prices.require(cluster, &known.report.catalogue_keys);
        }
        let mut waiting = verdicts.keys().map(|key| &key.cluster);
        while !prices.due.is_empty() && prices.may_send(now) {
            let next =
                waiting.find_map(|cluster| prices.due.take(cluster)).or_else(|| prices.due.pop_first());
            if let Some((known, cluster)) = next.and_then(|cluster| Some((asking(&cluster)?, cluster))) {
                let (providers, report) = (self.sessions.providers_of(&cluster), &known.report);
                let wanted = (providers, &report.catalogue_keys[..], report.accepts_price_changes);
                self.effects
                    .prices
                    .push((known.position.session, prices.take_for(now, &cluster, wanted, counts)));
            }
        }
        self.effects.needs_cycle |= !prices.due.is_empty();
    }

    /// Sends an update to each of these and of the stale clusters that reports on its nodes, unless it has the same one.
    fn send_placement_updates(
        &mut self,
        now: UnixNanos,
        verdicts: &BTreeMap<NeedKey, RowVerdict>,
        mut clusters: BTreeSet<ClusterId>,
    ) {
        clusters.append(&mut self.sent.updates.stale);
        let version = self.placement.labels.version();
        let new_labels = std::mem::replace(&mut self.sent.updates.labels_version, version) != version;
        let halted = self.providers.halted_by(self.ctx, now).map(|obstacle| obstacle.message);
        let new_halt = std::mem::replace(&mut self.sent.updates.halted, halted.clone()) != halted;
        if new_labels || new_halt {
            clusters.extend(self.placement.reports.iter().map(|(cluster, _)| cluster.clone()));
        }
        let mut by_cluster: BTreeMap<&ClusterId, Vec<RowVerdict>> = BTreeMap::new();
        for (key, verdict) in verdicts.iter().filter(|(key, _)| clusters.contains(&key.cluster)) {
            by_cluster.entry(&key.cluster).or_default().push(self.for_operator(key, verdict));
        }
        for cluster in &clusters {
            let Some(known) = self.placement.reports.get(cluster) else { continue };
            let session = known.position.session;
            if self.sessions.of(cluster) != Some(session) {
                continue;
            }
            let (rows, keys) = (by_cluster.remove(cluster).unwrap_or_default(), &known.report.label_keys);
            let before = self.sent.updates.sent.get(cluster);
            let is_current = before.is_some_and(|sent| {
                !(new_labels || new_halt)
                    && sent.rows == rows
                    && sent.labels.iter().map(|label| label.key.as_str()).eq(keys.iter().map(|key| &**key))
            });
            if is_current {
                continue;
            }
            let labels = keys
                .iter()
                .map(|key| self.placement.labels.values(key, cluster, self.sessions.providers_of(cluster)))
                .collect();
            let mut bytes = 0;
            let rows = rows.into_iter().take_while(|row| {
                bytes += row.encoded_len();
                bytes <= MAX_ROW_BYTES
            });
            let halted = halted.as_deref().unwrap_or_default().to_owned();
            let update = PlacementUpdate { rows: rows.collect(), labels, halted };
            if before != Some(&update) {
                let message =
                    Box::new(ShardMessage { payload: Some(Payload::PlacementUpdate(update.clone())) });
                self.effects.outputs.push_back(Output::Send {
                    session,
                    lane: Lane::Coalescing("placement".to_owned()),
                    message,
                });
            }
            self.sent.updates.sent.insert(cluster.clone(), update);
        }
    }
}
