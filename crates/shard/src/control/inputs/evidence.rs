//! Handles what operators say about their cluster's identity and nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use bigfleet_proto::v1alpha1::NodeEvidence;
use bigfleet_types::{ClusterId, MachineId, MachineState, UnixNanos, keys};
use tracing::{error, warn};

use crate::control::handler::handler;
use crate::control::machines::disputes::{DisputeHandler, MAY_JOIN_WITHIN};
use crate::control::machines::update::MachineUpdater;
use crate::control::state::inventory::record::Record;
use crate::control::state::ownership::clusters::Refusal;
use crate::control::state::ownership::evidence::identity_of;
use crate::control::state::{
    BufferedEngine, Context, Demand, Effects, Inventory, Ownership, Placement, Providers, Reconcile,
    Restrictions, Sessions, Tombstones,
};
use crate::io::SessionId;

/// How long after the loss of its host a Node may still be Ready. One that fails later may only be cut off.
const NODE_FAILS_WITHIN: Duration = Duration::from_secs(120);
/// More than any cluster has nodes.
const MAX_MACHINES: usize = 100_000;
const HASH_LENGTH: usize = 32;

handler! {
    /// Checks the identities of clusters, and applies their evidence.
    struct EvidenceHandler {
        reads { ctx: Context, restrictions: Restrictions, sessions: Sessions, reconcile: Reconcile }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            tombstones: Tombstones,
            placement: Placement,
            providers: Providers,
        }
    }
}

impl EvidenceHandler<'_> {
    /// Refuses a second cluster with the id of one that is connected, has machines or waits for some. Its operator would
    /// find none of the first one's nodes, and report them as failed.
    pub(crate) fn check_identity(
        &mut self,
        now: UnixNanos,
        (cluster, uid): (&ClusterId, &str),
        demand: &Demand,
    ) -> Result<(), Refusal> {
        let identity = identity_of(uid);
        let stored =
            self.ownership.record_of(cluster).map(|record| &record.identity).filter(|one| !one.is_empty());
        let last = self.ownership.evidence.operators.get(cluster);
        let connected = last.filter(|_| self.sessions.of(cluster).is_some());
        // The demand of a silent cluster stays in force, and its machines would go to the newcomer.
        let waits = |last: &&String| !last.is_empty() && **last != identity && demand.has_rows(cluster);
        let stored =
            stored.or_else(|| last.filter(|one| one.is_proven).map(|one| &one.identity).filter(waits));
        let is_another = match stored {
            Some(stored) if !identity.is_empty() => *stored != identity,
            // An operator that has none of the cluster's nodes gives way.
            _ => {
                connected.is_some_and(|one| one.identity != identity && (one.is_proven || !one.has_answered))
            }
        };
        if !is_another {
            return Ok(());
        }
        let message = format!(
            "another cluster uses the id {cluster}; give this one a --cluster-id of its own. If it replaces that \
             cluster, run `bigfleet ctl release-cluster --cluster {cluster}`"
        );
        if self.ownership.evidence.conflicts.insert(cluster.clone(), now).is_none() {
            error!(%cluster, "operator session refused: {message}");
        }
        Err(Refusal { message, redirect: String::new() })
    }

    pub(crate) fn on_evidence(&mut self, now: UnixNanos, session: SessionId, evidence: &NodeEvidence) {
        let Some(cluster) = self.sessions.cluster_of(session) else { return };
        let parse = |ids: &[String]| {
            Vec::from_iter(ids.iter().take(MAX_MACHINES).filter_map(|id| MachineId::parse(id).ok()))
        };
        let serving = parse(&evidence.serving);
        // The List may have omitted them, or may be stale and show their previous cluster.
        let is_elsewhere = |record: &Record| {
            record.in_flight.is_none()
                && record.machine.cluster.as_ref().is_some_and(|other| other != cluster)
        };
        for id in serving.iter().filter(|id| self.inventory.get(id).is_none_or(is_elsewhere)) {
            if self.reconcile.sources[self.providers.position(id)].is_counted() {
                self.ownership.awaited.insert(id.clone());
                self.providers.recheck(id);
            }
        }
        let known = &mut self.ownership.evidence;
        known.claims.retain(|_, claimant| claimant != cluster);
        known.hashed_claims.retain(|_, claimant| claimant != cluster);
        let hashes =
            evidence.serving_hashes.iter().take(MAX_MACHINES).filter(|hash| hash.len() == HASH_LENGTH);
        known.hashed_claims.extend(hashes.map(|hash| (hash.clone(), cluster.clone())));
        known.unready.extend(parse(&evidence.unready).into_iter().map(|id| (id, cluster.clone())));
        known.unaccounted.remove(cluster);
        let operator = known.operators.entry(cluster.clone()).or_default();
        operator.has_answered = true;
        for id in serving {
            if self.inventory.machine(&id).is_some_and(|machine| machine.cluster.as_ref() == Some(cluster)) {
                operator.is_proven = true;
            } else {
                known.claims.insert(id, cluster.clone());
            }
        }
        // An operator without a node report cannot report a dead node later.
        let may_wait = self.placement.reports.get(cluster).is_some();
        let mut denied = BTreeSet::new();
        for (ids, is_absent) in [(&evidence.unready, false), (&evidence.absent, true)] {
            for id in parse(ids) {
                let record =
                    self.inventory.get(&id).filter(|one| one.machine.cluster.as_ref() == Some(cluster));
                if record.and_then(|record| record.extra().dispute).is_some_and(|dispute| {
                    is_absent
                        || !may_wait
                        || dispute.is_rebound
                        || now.since(dispute.since) < NODE_FAILS_WITHIN
                }) {
                    denied.insert(id);
                }
            }
        }
        let is_own = |record: &&Record| record.machine.cluster.as_ref() == Some(cluster);
        let disputed =
            self.inventory.disputed().iter().filter_map(|id| self.inventory.get(id)).filter(is_own);
        let joined_by = disputed.map(|one| (one.machine.id.clone(), one.state_since.after(MAY_JOIN_WITHIN)));
        for (id, at) in Vec::from_iter(joined_by) {
            DisputeHandler!(self).concede_at(now, &id, denied.contains(&id).then_some(at));
        }
        self.concede_due(now);
        if !evidence.serving_hashes.is_empty() {
            self.find_hashed_claims(now);
        }
        self.effects.needs_cycle = true;
    }

    fn concede_due(&mut self, now: UnixNanos) {
        let is_due = |id: &&MachineId| {
            let dispute = self.inventory.get(id).and_then(|record| record.extra().dispute);
            dispute.is_some_and(|one| !one.is_conceded && one.concede_at.is_some_and(|at| at <= now))
        };
        for id in Vec::from_iter(self.inventory.disputed().iter().filter(is_due).cloned()) {
            DisputeHandler!(self).concede(now, &id);
            self.providers.recheck(&id);
        }
    }

    fn find_hashed_claims(&mut self, now: UnixNanos) {
        let known = &mut self.ownership.evidence;
        known.next_search = now.after(self.ctx.config.cycle_interval);
        // A machine that is being configured again counts too, because that call may not have been sent yet.
        let is_doubtful = |record: &Record| {
            matches!(record.state(), MachineState::Idle | MachineState::Configuring) && !record.is_emptied
        };
        for (id, _) in self.inventory.iter().filter(|(_, record)| is_doubtful(record)) {
            let claimant = known.hashed_claims.remove(&keys::machine_hash(id.as_str()));
            known.claims.extend(claimant.map(|cluster| (id.clone(), cluster)));
        }
    }

    /// Holds the Idle hosts that an earlier process may have configured. Their nodes may be about to take pods.
    fn hold_joining_hosts(&mut self, now: UnixNanos) {
        for (id, cluster) in std::mem::take(&mut self.ownership.evidence.unready) {
            let is_doubtful = |record: &&Record| {
                record.state() == MachineState::Idle && record.in_flight.is_none() && !record.is_emptied
            };
            let record = self.inventory.get(&id).filter(is_doubtful);
            if let Some(until) =
                record.map(|one| one.state_since.after(MAY_JOIN_WITHIN)).filter(|at| now < *at)
            {
                MachineUpdater!(self).await_join(now, &id, Some(cluster), until);
            }
        }
    }

    /// Returns the machines that clusters have claimed to them. Call it before a decision.
    pub(crate) fn apply_claims(&mut self, now: UnixNanos) {
        if !self.ownership.evidence.hashed_claims.is_empty() && now >= self.ownership.evidence.next_search {
            self.find_hashed_claims(now);
        }
        self.concede_due(now);
        self.hold_joining_hosts(now);
        let mut claims = std::mem::take(&mut self.ownership.evidence.claims);
        claims.retain(|id, cluster| {
            let Some(record) = self.inventory.get(id).filter(|record| record.in_flight.is_none()) else {
                return true;
            };
            match &record.machine.cluster {
                Some(own) if own != cluster => {
                    if record.is_disputed()
                        && record.extra().dispute.is_some_and(|dispute| dispute.is_rebound)
                    {
                        DisputeHandler!(self).concede(now, id);
                        self.providers.recheck(id);
                    }
                    return true;
                }
                Some(_) => {}
                None if record.is_emptied || self.ctx.config.dry_run => return false,
                None => DisputeHandler!(self).restore(now, id, cluster),
            }
            self.ownership.evidence.operators.entry(cluster.clone()).or_default().is_proven = true;
            false
        });
        self.ownership.evidence.claims = claims;
    }

    /// Records the operator of a new session.
    pub(crate) fn on_admitted(&mut self, cluster: &ClusterId, uid: &str) {
        let evidence = &mut self.ownership.evidence;
        let operator = evidence.operators.entry(cluster.clone()).or_default();
        let identity = identity_of(uid);
        // A machine in any state may be another cluster's, and the identity is stored for as long as it exists.
        let has_no_machines =
            self.restrictions.protection.started.is_some() && self.inventory.of(cluster).next().is_none();
        operator.is_proven = (operator.is_proven && operator.identity == identity) || has_no_machines;
        (operator.identity, operator.has_answered) = (identity, false);
        if evidence.released.remove(cluster) {
            warn!(%cluster, "the release of the cluster has stopped, because its operator has connected");
            evidence.stored = None;
        }
    }
}
