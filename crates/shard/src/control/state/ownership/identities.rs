//! Tells this installation's machines from those of another that has the same provider, shard and cluster names.
//!
//! Every Configure stores the identity of the Kubernetes cluster with the machine. Names can be copied, and that cannot.

use bigfleet_types::ClusterId;
use sha2::{Digest as _, Sha256};

use super::Ownership;
use super::evidence::Proof;

/// Whose a bound machine is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    Own,
    /// This shard has served another Kubernetes cluster under that cluster id.
    Foreign,
    /// The shard has lost its records, or is the newcomer.
    Unverified,
}

/// A short digest of a cluster's UID, because those of all clusters must fit in a Lease. Empty for an empty UID.
pub(crate) fn identity_of(uid: &str) -> String {
    let length = if uid.is_empty() { 0 } else { 5 };
    Sha256::digest(uid).iter().take(length).map(|byte| format!("{byte:02x}")).collect()
}

impl Ownership {
    /// The identity of the cluster's operator, or else the stored one.
    pub(crate) fn identity(&self, cluster: &ClusterId) -> Option<&str> {
        let stored = self.record_of(cluster).map(|record| &record.identity);
        let known =
            self.evidence.operator(cluster).map(|operator| &operator.identity).into_iter().chain(stored);
        known.map(String::as_str).find(|identity| !identity.is_empty())
    }

    fn is_verified(&self, identity: &str) -> bool {
        self.own_ids.as_ref().is_none_or(|own| own.has_identity(identity))
    }

    /// Judges a machine that was bound to `cluster` under `identity`.
    pub(crate) fn origin(&self, cluster: &ClusterId, identity: &str) -> Origin {
        match self.identity(cluster) {
            _ if self.is_verified(identity) => Origin::Own,
            Some(own) if own == identity => Origin::Own,
            Some(own) if self.is_verified(own) => Origin::Foreign,
            // An operator without a UID can never show more.
            None if self.evidence.operator(cluster).is_some() => Origin::Own,
            _ => Origin::Unverified,
        }
    }

    /// Records that the cluster's operator has one of its machines.
    pub(crate) fn prove(&mut self, cluster: &ClusterId) {
        let Some(operator) = self.evidence.operator_mut(cluster) else { return };
        operator.proof = Proof::Shown;
        if let Some(own) = self.own_ids.as_mut().filter(|_| !operator.identity.is_empty()) {
            own.add_identity(&operator.identity);
        }
    }

    /// [`Self::prove`] if a machine was bound under the identity of the cluster's operator.
    pub(crate) fn prove_by_identity(&mut self, cluster: &ClusterId, identity: &str) {
        if self.evidence.operator(cluster).is_some_and(|operator| operator.identity == identity) {
            self.prove(cluster);
        }
    }

    /// Regards the machines that were bound under an identity as this shard's, also after a restart.
    pub(crate) fn keep_identity(&mut self, identity: &str) {
        self.own_ids.iter_mut().for_each(|own| own.add_identity(identity));
        self.version += u64::from(self.state.extension.former_identities.insert(identity.to_owned()));
    }

    /// Whether the cluster may be a second installation's, so that nothing is done with the machines under its id.
    pub(crate) fn is_unverified(&self, cluster: &ClusterId) -> bool {
        match self.evidence.operator(cluster) {
            Some(operator) => operator.proof == Proof::Lacking,
            None => self.record_of(cluster).is_some_and(|record| record.is_unverified),
        }
    }
}
