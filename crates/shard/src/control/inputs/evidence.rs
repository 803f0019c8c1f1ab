//! Handles what operators say about their cluster's nodes.

use std::collections::BTreeSet;

use bigfleet_proto::v1alpha1::NodeEvidence;
use bigfleet_types::{ClusterId, MachineId, MachineState, UnixNanos, keys};

use crate::control::handler::handler;
use crate::control::machines::disputes::{DisputeHandler, MAY_JOIN_WITHIN, NODE_FAILS_WITHIN};
use crate::control::machines::orphans::OrphanFinder;
use crate::control::machines::update::MachineUpdater;
use crate::control::state::inventory::host::{Concession, Host};
use crate::control::state::inventory::record::Record;
use crate::control::state::ownership::evidence::Account;
use crate::control::state::{
    BufferedEngine, Context, Effects, Inventory, Ownership, Placement, Providers, Reconcile, Restrictions,
    Sessions, Tombstones,
};
use crate::io::SessionId;

/// More than any cluster has nodes.
const MAX_MACHINES: usize = 100_000;
const HASH_LENGTH: usize = 32;

handler! {
    /// Applies the evidence of clusters.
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
        let of_cluster = known.cluster_mut(cluster);
        if of_cluster.account == Account::Unaccounted {
            of_cluster.account = Account::Accounted;
        }
        of_cluster.operator.iter_mut().for_each(|operator| operator.has_answered = true);
        let mut leftovers = BTreeSet::from_iter(parse(&evidence.emptied));
        for id in serving {
            match self.inventory.get(&id) {
                // Another installation's machine can have the id of one that this cluster had.
                Some(Record { host: Host::Unverified(_), .. }) if self.is_bound_to(&id, cluster) => {}
                Some(_) if self.is_bound_to(&id, cluster) => self.ownership.prove(cluster),
                Some(Record { host: Host::Empty, .. }) => {
                    leftovers.insert(id.clone());
                    self.ownership.evidence.claims.insert(id, cluster.clone());
                }
                _ => {
                    self.ownership.evidence.claims.insert(id, cluster.clone());
                }
            }
        }
        OrphanFinder!(self).set_leftovers(now, cluster, leftovers);
        self.review_disputes(
            now,
            cluster,
            BTreeSet::from_iter(parse(&evidence.unready)),
            BTreeSet::from_iter(parse(&evidence.absent)),
        );
        self.concede_due(now);
        if !evidence.serving_hashes.is_empty() {
            self.find_hashed_claims(now);
        }
        self.effects.needs_cycle = true;
    }

    fn is_bound_to(&self, id: &MachineId, cluster: &ClusterId) -> bool {
        self.inventory.machine(id).is_some_and(|machine| machine.cluster.as_ref() == Some(cluster))
    }

    /// Sets or clears the concession of each of a cluster's disputes, from its machines with an unready Node or none.
    fn review_disputes(
        &mut self,
        now: UnixNanos,
        cluster: &ClusterId,
        unready: BTreeSet<MachineId>,
        absent: BTreeSet<MachineId>,
    ) {
        // An operator without a node report cannot report a dead node later.
        let may_wait = self.placement.reports.get(cluster).is_some();
        let own = self.inventory.disputed().iter().filter(|id| self.is_bound_to(id, cluster));
        for id in Vec::from_iter(own.cloned()) {
            let Some(record) = self.inventory.get(&id) else { continue };
            let Some(dispute) = record.host.dispute() else { continue };
            let has_lost_its_host =
                !may_wait || dispute.is_rebound || now.since(dispute.since) < NODE_FAILS_WITHIN;
            let concession = if absent.contains(&id) || (unready.contains(&id) && has_lost_its_host) {
                Concession::At(record.state_since.after(MAY_JOIN_WITHIN))
            } else {
                Concession::None
            };
            DisputeHandler!(self).set_concession(now, &id, concession);
        }
    }

    fn concede_due(&mut self, now: UnixNanos) {
        let is_due = |id: &&MachineId| {
            let dispute = self.inventory.get(id).and_then(|record| record.host.dispute());
            dispute.is_some_and(|dispute| matches!(dispute.concession, Concession::At(at) if at <= now))
        };
        for id in Vec::from_iter(self.inventory.disputed().iter().filter(is_due).cloned()) {
            self.concede(now, &id);
        }
    }

    /// Lets the provider's next record apply, and asks for it.
    fn concede(&mut self, now: UnixNanos, id: &MachineId) {
        DisputeHandler!(self).set_concession(now, id, Concession::Made);
        self.providers.recheck(id);
    }

    fn find_hashed_claims(&mut self, now: UnixNanos) {
        let known = &mut self.ownership.evidence;
        known.next_search = now.after(self.ctx.config.cycle_interval);
        // A machine that is being configured again counts too, because that call may not have been sent yet.
        let is_doubtful = |record: &Record| {
            matches!(record.state(), MachineState::Idle | MachineState::Configuring)
                && record.host != Host::Empty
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
                record.state() == MachineState::Idle
                    && record.in_flight.is_none()
                    && record.host != Host::Empty
            };
            let record = self.inventory.get(&id).filter(is_doubtful);
            if let Some(until) =
                record.map(|one| one.state_since.after(MAY_JOIN_WITHIN)).filter(|at| now < *at)
            {
                MachineUpdater!(self).await_join(now, &id, cluster, until);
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
                    if record.host.is_disputed() && !record.host.is_forgotten() {
                        self.concede(now, id);
                    }
                    return true;
                }
                Some(_) if matches!(record.host, Host::Unverified(_)) => return false,
                Some(_) => {}
                None if record.host == Host::Empty || self.ctx.config.dry_run => return false,
                None => DisputeHandler!(self).restore(now, id, cluster),
            }
            self.ownership.prove(cluster);
            false
        });
        self.ownership.evidence.claims = claims;
    }
}
