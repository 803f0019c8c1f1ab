//! What clusters say about their own identity and nodes. It is the second source, beside the provider, on whether a
//! host may be drained, deleted or given to another cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::{ClusterId, Machine, MachineId, MachineState, UnixNanos};

use crate::control::state::denial::Denial;
use crate::control::state::inventory::host::Reports;
use crate::control::state::inventory::operation::Operation;
use crate::control::state::inventory::record::Record;

/// What the shard knows of one cluster, apart from its session and its demand.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Cluster {
    pub(crate) account: Account,
    /// The operator of its latest session.
    pub(crate) operator: Option<Operator>,
    /// It is silent, and a host may have joined it although the provider denies that. Its last demand may be met.
    pub(crate) may_have_grown: bool,
    /// When a second cluster last asked for its id.
    pub(crate) conflict: Option<UnixNanos>,
}

/// Whether the inventory has a cluster's machines.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Account {
    /// The stored state has machines of it that this process has not found.
    Unaccounted,
    #[default]
    Accounted,
    /// An administrator has given its machines up.
    Released,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Operator {
    /// A digest of its cluster's UID; empty if it sent none.
    pub(crate) identity: String,
    /// Whether it has sent evidence in that session.
    pub(crate) has_answered: bool,
    pub(crate) proof: Proof,
}

/// Whether the machines under an operator's cluster id are those of its Kubernetes cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Proof {
    /// They were there before it, so it may belong to a second installation with the first one's values.
    Lacking,
    /// The shard served the cluster before, the cluster had no machine, or its operator sends no UID.
    Presumed,
    /// It has a node on one of them, one was bound under its identity, or there were none when it connected.
    Shown,
}

/// A Ready Node of a machine that has left its cluster.
#[derive(Debug)]
pub(crate) struct Leftover {
    pub(crate) cluster: ClusterId,
    pub(crate) since: UnixNanos,
    /// The Node has outlasted its machine, which no provider lists.
    pub(crate) is_unlisted: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Evidence {
    pub(crate) clusters: BTreeMap<ClusterId, Cluster>,
    /// The machines on which a cluster has a node, and which the inventory does not have in that cluster.
    pub(crate) claims: BTreeMap<MachineId, ClusterId>,
    /// The claims whose machine is not found yet, by the hash of its id.
    pub(crate) hashed_claims: BTreeMap<String, ClusterId>,
    /// When the Idle hosts are next searched for those.
    pub(crate) next_search: UnixNanos,
    /// The machines on which a cluster has reported an unready node since the last decision.
    pub(crate) unready: BTreeMap<MachineId, ClusterId>,
    pub(crate) leftovers: BTreeMap<MachineId, Leftover>,
    /// The machines of another installation, with the cluster id that it uses. They are not in the inventory.
    pub(crate) foreign: BTreeMap<MachineId, ClusterId>,
    /// The machines whose hosts their provider has handed over to something else. They are not in the inventory.
    pub(crate) disowned: BTreeMap<MachineId, Arc<Machine>>,
    /// How many hosts clusters had, or have nodes on, that the provider has not shown. These count against limits.
    pub(crate) unlisted: usize,
    /// Whether the machines of an unaccounted cluster may be among the Idle hosts.
    pub(crate) holds_idle_hosts: bool,
    /// When the stored records were last brought up to date, and the number of clusters and whether there was a
    /// dispute. `None` if that is due at once.
    pub(crate) stored: Option<(UnixNanos, (usize, bool))>,
}

impl Evidence {
    pub(crate) fn cluster_mut(&mut self, cluster: &ClusterId) -> &mut Cluster {
        self.clusters.entry(cluster.clone()).or_default()
    }

    pub(crate) fn operator(&self, cluster: &ClusterId) -> Option<&Operator> {
        self.clusters.get(cluster)?.operator.as_ref()
    }

    pub(crate) fn operator_mut(&mut self, cluster: &ClusterId) -> Option<&mut Operator> {
        self.clusters.get_mut(cluster)?.operator.as_mut()
    }

    pub(crate) fn account(&self, cluster: &ClusterId) -> Account {
        self.clusters.get(cluster).map(|known| known.account).unwrap_or_default()
    }

    pub(crate) fn is_released(&self, cluster: &ClusterId) -> bool {
        self.account(cluster) == Account::Released
    }

    /// The clusters with this account, by id.
    pub(crate) fn with_account(&self, account: Account) -> impl Iterator<Item = &ClusterId> {
        self.clusters.iter().filter(move |(_, known)| known.account == account).map(|(cluster, _)| cluster)
    }

    /// Whether the cluster's operator may belong to a second cluster with the same id.
    pub(crate) fn doubts(&self, cluster: &ClusterId) -> bool {
        self.operator(cluster).is_some_and(|one| !one.identity.is_empty() && one.proof != Proof::Shown)
    }

    /// Whether the machine is Idle while a cluster lacks machines.
    pub(crate) fn may_be_forgotten(&self, record: &Record) -> bool {
        self.holds_idle_hosts && record.state() == MachineState::Idle
    }

    /// Whether a free machine is withheld, because its host may be in use.
    pub(crate) fn holds(&self, record: &Record) -> bool {
        let is_free = matches!(record.state(), MachineState::Speculative | MachineState::Idle);
        is_free && self.denial(record).is_some()
    }

    /// Why the machine may not be acquired if it is free, or may not leave its cluster if it is Configured. The engine may
    /// cache this, because it changes only with the record or with `holds_idle_hosts`.
    pub(crate) fn denial(&self, record: &Record) -> Option<Denial> {
        let operation = match record.state() {
            MachineState::Speculative => Operation::Create,
            MachineState::Idle => Operation::Configure,
            MachineState::Configured => Operation::Drain,
            _ => return None,
        };
        let reports = Reports { may_be_forgotten: self.may_be_forgotten(record), ..Reports::default() };
        record.host.permit(operation, reports).err()
    }
}
