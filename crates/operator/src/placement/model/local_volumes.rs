//! Finds the nodes that hold the data of a claimed volume.
//!
//! Kubernetes has no field that calls a volume local. Its node affinity tells, by a label that singles out a node.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::keys;

use super::cluster::{Cluster, NodeState};
use super::matching::{NODE_NAME_FIELD, meets_any};
use super::objects::{Claim, Volume};
use super::volumes::ClaimName;
use crate::objects::Node;

/// The words in the name of a topology key that mark a domain or a kind of node. A volume in a zone is not local, even if
/// that zone has only one node.
const SHARED: [&str; 19] = [
    "zone",
    "az",
    "region",
    "location",
    "site",
    "datacenter",
    "dc",
    "room",
    "row",
    "rack",
    "cluster",
    "pool",
    "nodepool",
    "group",
    "nodegroup",
    "type",
    "family",
    "os",
    "arch",
];

/// A node's label or name field, and its value.
type Mark = (String, String);

fn is_shared(key: &str) -> bool {
    let name = key.rsplit('/').next().unwrap_or(key).to_ascii_lowercase();
    name.split(['-', '_', '.']).any(|word| SHARED.contains(&word))
}

/// The marks that may single out the nodes of a volume. A replicated one names several.
fn marks(claim: &Claim, volume: &Volume) -> Vec<Mark> {
    let Some(terms) = &volume.node_terms else {
        // Some hostPath provisioners write no affinity.
        let node = claim.selected_node.clone().filter(|_| volume.is_host_path);
        return Vec::from_iter(node.map(|node| (NODE_NAME_FIELD.to_owned(), node)));
    };
    let conditions = terms.iter().flat_map(|term| term.labels.iter().chain(&term.fields));
    let narrow = conditions.filter(|one| one.operator == "In" && !is_shared(&one.key));
    narrow.flat_map(|one| one.values.iter().map(|value| (one.key.clone(), value.clone()))).collect()
}

impl Cluster {
    /// The claims whose data is on a node, and would be lost with its host. A claim may be repeated.
    pub(crate) fn local_claims<'a>(&'a self, node: &'a NodeState) -> impl Iterator<Item = &'a ClaimName> {
        let of_key = move |(key, values): (&'a String, &'a BTreeMap<String, BTreeSet<ClaimName>>)| {
            let object = node.object.as_deref()?;
            let value = if key == NODE_NAME_FIELD { &object.name } else { object.labels.get(key)? };
            let claims = values.get(value)?;
            let is_named = key == keys::HOSTNAME || *value == object.name;
            // A driver's key for a node may have any name and value, so it is known by being on no other node.
            let is_own = is_named || self.domains.get(key)?.get(value)?.len() == 1;
            is_own.then(|| claims.iter().filter(move |claim| is_named || self.may_mount(object, claim)))
        };
        self.storage.local.by_mark.iter().filter_map(of_key).flatten()
    }

    /// Whether a node holds a claimed volume.
    pub(crate) fn holds_volume(&self, node: &NodeState) -> bool {
        self.local_claims(node).next().is_some()
    }

    fn may_mount(&self, node: &Node, claim: &ClaimName) -> bool {
        let volume = self.claim_and_volume(claim).and_then(|(_, volume)| volume.node_terms.as_deref());
        volume.is_some_and(|terms| meets_any(terms, node))
    }

    fn claim_and_volume(&self, name: &ClaimName) -> Option<(&Claim, &Volume)> {
        let claim = self.storage.claims.get(name)?;
        Some((claim, self.storage.volumes.get(claim.volume.as_ref()?)?))
    }

    /// Stores or removes a claim. Returns whether it has changed.
    pub(crate) fn set_claim(&mut self, name: ClaimName, claim: Option<Claim>) -> bool {
        if self.storage.claims.get(&name) == claim.as_ref() {
            return false;
        }
        self.index_claim(&name, false);
        let claims = &mut self.storage.local.claims;
        if let Some(volume) = self.storage.claims.remove(&name).and_then(|before| before.volume) {
            remove(claims, &volume, &name);
        }
        if let Some(claim) = claim {
            if let Some(volume) = &claim.volume {
                claims.entry(volume.clone()).or_default().insert(name.clone());
            }
            self.storage.claims.insert(name.clone(), claim);
        }
        self.index_claim(&name, true);
        true
    }

    /// Stores or removes a volume. Returns whether it has changed.
    pub(crate) fn set_volume(&mut self, name: String, volume: Option<Volume>) -> bool {
        if self.storage.volumes.get(&name) == volume.as_ref() {
            return false;
        }
        let claims = self.storage.local.claims.get(&name).cloned().unwrap_or_default();
        claims.iter().for_each(|claim| self.index_claim(claim, false));
        match volume {
            Some(volume) => self.storage.volumes.insert(name, volume),
            None => self.storage.volumes.remove(&name),
        };
        claims.iter().for_each(|claim| self.index_claim(claim, true));
        true
    }

    /// Adds or removes the marks of a stored claim, and marks the nodes that they single out as changed.
    fn index_claim(&mut self, name: &ClaimName, is_added: bool) {
        // A deleted claim stays for as long as a pod names it, which on a dead node is for ever.
        let kept = self.claim_and_volume(name).filter(|(claim, _)| !claim.disposable && !claim.deleting);
        for (key, value) in kept.map(|(claim, volume)| marks(claim, volume)).unwrap_or_default() {
            let labelled = self.domains.get(&key).and_then(|values| values.get(&value));
            let labelled = labelled.filter(|nodes| nodes.len() == 1).and_then(BTreeSet::first);
            if let Some(node) = labelled.or(self.nodes.get(&*value).map(|node| &node.name)).cloned() {
                self.touch_node(&node);
            }
            let by_mark = &mut self.storage.local.by_mark;
            if is_added {
                by_mark.entry(key).or_default().entry(value).or_default().insert(name.clone());
            } else if let Some(values) = by_mark.get_mut(&key) {
                remove(values, &value, name);
                if values.is_empty() {
                    by_mark.remove(&key);
                }
            }
        }
    }
}

fn remove(index: &mut BTreeMap<String, BTreeSet<ClaimName>>, key: &str, claim: &ClaimName) {
    if index.get_mut(key).is_some_and(|claims| claims.remove(claim) && claims.is_empty()) {
        index.remove(key);
    }
}
