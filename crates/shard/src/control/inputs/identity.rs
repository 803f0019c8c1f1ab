//! Decides whether an operator's cluster is the one whose machines the shard has under its id.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::{ClusterId, Machine, UnixNanos};
use tracing::{error, warn};

use crate::control::handler::handler;
use crate::control::machines::rollback::RollbackHandler;
use crate::control::machines::update::MachineUpdater;
use crate::control::state::inventory::host::Host;
use crate::control::state::inventory::record::Record;
use crate::control::state::ownership::evidence::{Account, Operator, Proof};
use crate::control::state::ownership::identities::{Origin, identity_of};
use crate::control::state::{
    BufferedEngine, Context, Demand, Effects, Inventory, Operators, Ownership, Placement, Providers,
    Restrictions, Sessions, Tombstones,
};
use crate::io::Refusal;

handler! {
    /// Checks the identities of clusters, and those under which machines were bound.
    struct IdentityHandler {
        reads { ctx: Context, restrictions: Restrictions, sessions: Sessions, demand: Demand }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            tombstones: Tombstones,
            placement: Placement,
            operators: Operators,
            providers: Providers,
        }
    }
}

/// A machine that was bound under an identity which the shard has not verified.
struct Unverified {
    machine: Arc<Machine>,
    cluster: ClusterId,
    identity: Arc<str>,
}

impl Unverified {
    fn of(record: &Record) -> Option<Self> {
        let Host::Unverified(identity) = &record.host else { return None };
        let machine = record.machine.clone();
        Some(Self { cluster: machine.cluster.clone()?, machine, identity: identity.clone() })
    }
}

impl IdentityHandler<'_> {
    /// Refuses a second cluster with the id of one that is connected, has machines or waits for some. Its operator would
    /// find none of the first one's nodes, and report them as failed.
    pub(crate) fn check_identity(
        &mut self,
        now: UnixNanos,
        cluster: &ClusterId,
        uid: &str,
    ) -> Result<(), Refusal> {
        let identity = identity_of(uid);
        let stored =
            self.ownership.record_of(cluster).map(|record| &record.identity).filter(|one| !one.is_empty());
        let last = self.ownership.evidence.operator(cluster);
        let connected = last.filter(|_| self.sessions.of(cluster).is_some());
        // The demand of a silent cluster stays in force, and its machines would go to the newcomer.
        let waits = |last: &&String| !last.is_empty() && **last != identity && self.demand.has_rows(cluster);
        let stored = stored
            .or_else(|| last.filter(|one| one.proof == Proof::Shown).map(|one| &one.identity).filter(waits));
        let is_another = match stored {
            Some(stored) if !identity.is_empty() => *stored != identity,
            // An operator that has none of the cluster's nodes gives way.
            _ => connected.is_some_and(|one| {
                one.identity != identity && (one.proof == Proof::Shown || !one.has_answered)
            }),
        };
        if !is_another {
            return Ok(());
        }
        let message = format!(
            "another cluster uses the id {cluster}; give this one a --cluster-id of its own. If it replaces that \
             cluster, run `bigfleet ctl release-cluster --cluster {cluster}`"
        );
        if self.ownership.evidence.cluster_mut(cluster).conflict.replace(now).is_none() {
            error!(%cluster, "operator session refused: {message}");
        }
        Err(Refusal { message, redirect: String::new() })
    }

    /// Records the operator of a new session.
    pub(crate) fn on_admitted(&mut self, cluster: &ClusterId, uid: &str) {
        let identity = identity_of(uid);
        // A machine in any state may be another cluster's, and the identity is stored for as long as it exists.
        let has_no_machines =
            self.restrictions.protection.started.is_some() && self.inventory.of(cluster).next().is_none();
        let was_served = self.ownership.serves(cluster) && !self.ownership.is_unverified(cluster);
        let evidence = &mut self.ownership.evidence;
        let proof = match evidence.operator(cluster) {
            _ if has_no_machines => Proof::Shown,
            Some(before) if before.identity == identity => before.proof,
            _ if was_served || identity.is_empty() => Proof::Presumed,
            _ => Proof::Lacking,
        };
        let known = evidence.cluster_mut(cluster);
        known.operator = Some(Operator { identity, has_answered: false, proof });
        let was_released = known.account == Account::Released;
        if was_released {
            warn!(%cluster, "the release of the cluster has stopped, because its operator has connected");
            known.account = Account::Accounted;
        }
        if was_released || proof == Proof::Lacking {
            evidence.stored = None;
        }
    }

    /// Judges the unverified machines by the operators that have connected. Call it before a decision.
    pub(crate) fn review_identities(&mut self, now: UnixNanos) {
        let hosts = Vec::from_iter(self.inventory.unverified_hosts().filter_map(Unverified::of));
        // One machine of its own verifies a cluster, which makes the others foreign.
        for host in &hosts {
            self.ownership.prove_by_identity(&host.cluster, &host.identity);
        }
        for Unverified { machine, cluster, identity } in hosts {
            match self.ownership.origin(&cluster, &identity) {
                Origin::Own => MachineUpdater!(self)
                    .change(now, &machine.id, |record| record.host = Host::first_seen(machine.state)),
                Origin::Foreign => RollbackHandler!(self).disown_foreign(now, &machine),
                Origin::Unverified => {
                    if let Some(operator) = self.ownership.evidence.operator_mut(&cluster) {
                        operator.proof = Proof::Lacking;
                    }
                }
            }
        }
        for (cluster, known) in &mut self.ownership.evidence.clusters {
            if let Some(operator) =
                known.operator.as_mut().filter(|operator| operator.proof == Proof::Lacking)
                && self.inventory.of(cluster).next().is_none()
            {
                operator.proof = Proof::Presumed;
            }
        }
    }

    /// Whether the machines under a cluster's id may be another installation's.
    pub(crate) fn is_in_doubt(&self, cluster: &ClusterId) -> bool {
        self.ownership.is_unverified(cluster) || self.unverified_identities(cluster).next().is_some()
    }

    /// Keeps the machines that the inventory has under a cluster's id as this shard's, whichever cluster connects next.
    pub(crate) fn keep_machines(&mut self, cluster: &ClusterId) {
        let mut identities = BTreeSet::from_iter(self.unverified_identities(cluster));
        identities.extend(self.ownership.identity(cluster).map(Arc::from));
        for identity in &identities {
            self.ownership.keep_identity(identity);
        }
        let operator = self.ownership.evidence.operator_mut(cluster);
        if let Some(operator) = operator.filter(|operator| operator.proof == Proof::Lacking) {
            operator.proof = Proof::Presumed;
        }
    }

    fn unverified_identities(&self, cluster: &ClusterId) -> impl Iterator<Item = Arc<str>> {
        let records = self.inventory.of(cluster).filter_map(|id| self.inventory.get(id));
        records.filter_map(Unverified::of).map(|host| host.identity)
    }
}
