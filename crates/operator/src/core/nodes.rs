//! Matches machines to Nodes.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::Hash;
use std::sync::Arc;

use bigfleet_types::MachineId;

use crate::node_annotations;
use crate::node_labels::{self, MachineLabel, machine_label};
use crate::objects::Node;

/// The provider id schemes whose host references are always a suffix of the id.
const CLOUDS: [&str; 3] = ["aws://", "azure://", "gce://"];

/// The cluster's nodes, indexed by the fields that link them to machines.
#[derive(Debug, Default)]
pub(super) struct Nodes {
    by_name: BTreeMap<String, Arc<Node>>,
    by_label: HashMap<MachineLabel, BTreeSet<String>>,
    by_provider_id: HashMap<String, BTreeSet<String>>,
    /// Nodes that the operator cordoned.
    cordoned: BTreeSet<String>,
}

/// The result of matching a machine to a Node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Resolution {
    None,
    One(String),
    /// Several nodes match the first rule that has any match.
    Ambiguous,
}

impl Nodes {
    /// Inserts or updates a node. Returns whether it changed.
    pub(super) fn put(&mut self, node: Arc<Node>) -> bool {
        let known = self.by_name.get(&node.name);
        if known.is_some_and(|known| known == &node) {
            return false;
        }
        self.remove(&node.name);
        if let Some(label) = machine_label(&node) {
            self.by_label.entry(label).or_default().insert(node.name.clone());
        }
        for id in provider_ids(&node) {
            self.by_provider_id.entry(id).or_default().insert(node.name.clone());
        }
        if node_annotations::is_our_cordon(&node) {
            self.cordoned.insert(node.name.clone());
        }
        self.by_name.insert(node.name.clone(), node);
        true
    }

    pub(super) fn remove(&mut self, name: &str) -> Option<Arc<Node>> {
        let node = self.by_name.remove(name)?;
        if let Some(label) = machine_label(&node) {
            forget(&mut self.by_label, &label, name);
        }
        for id in provider_ids(&node) {
            forget(&mut self.by_provider_id, &id, name);
        }
        self.cordoned.remove(name);
        Some(node)
    }

    pub(super) fn get(&self, name: &str) -> Option<&Arc<Node>> {
        self.by_name.get(name)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Arc<Node>> {
        self.by_name.values()
    }

    /// Nodes that the operator cordoned.
    pub(super) fn cordoned(&self) -> impl Iterator<Item = &Arc<Node>> {
        self.cordoned.iter().filter_map(|name| self.by_name.get(name))
    }

    /// Finds a machine's Node. A node labelled for another machine never matches, nor does one that `is_excluded`.
    ///
    /// The rules are tried in order: the machine-id label; the node name that the shard reported; a provider
    /// ID that ends in the host reference; a name equal to the machine ID; the last segment of a libvirt or
    /// Proxmox reference. A Node that is not Ready, or has another provider ID, gives way to a Ready one that alone has
    /// the host reference.
    pub(super) fn resolve(
        &self,
        machine: &MachineId,
        (node_name, host): (&str, &str),
        is_excluded: impl Fn(&str) -> bool,
    ) -> Resolution {
        let id = machine.as_str();
        let label = node_labels::of_machine(id);
        let node = |name: &String| self.by_name.get(name);
        let unclaimed = |name: &&String| {
            node(name).is_some_and(|node| machine_label(node).is_none_or(|other| other == label))
        };
        let named = |name: &str| self.by_name.get_key_value(name).map(|(name, _)| name).into_iter();
        let ending_in = |suffix: &str| self.by_provider_id.get(suffix).into_iter().flatten();
        let host = host.trim_start_matches('/');
        // Azure's ids differ in case between its APIs, and are indexed in lower case.
        let host = if host.to_ascii_lowercase().contains("subscriptions/") {
            &host.to_ascii_lowercase()
        } else {
            host
        };
        // `rack/domain` and `node/vmid` have a prefix that the Node's provider ID lacks. In the large clouds
        // the prefix distinguishes instances of the same name, so it must match there.
        let last = host.rsplit_once('/').map_or("", |(_, last)| last);
        let is_local = |name: &&String| {
            node(name).is_some_and(|node| !CLOUDS.iter().any(|scheme| node.provider_id.starts_with(scheme)))
        };
        let by_last: BTreeSet<&String> = ending_in(last).chain(named(last)).filter(is_local).collect();
        let mut levels: [Vec<&String>; 5] = [
            self.labelled(&label).collect(),
            named(node_name).filter(unclaimed).collect(),
            ending_in(host).filter(unclaimed).collect(),
            named(id).filter(unclaimed).collect(),
            by_last.into_iter().filter(unclaimed).collect(),
        ];
        levels.iter_mut().for_each(|names| names.retain(|name| !is_excluded(name)));
        // The Node of a slot's previous host has the label, which the Node of its present host may lack.
        let is_ready = |name: &&String| node(name).is_some_and(|node| node.ready);
        if levels[2].iter().chain(&levels[4]).any(is_ready) {
            // The Node of a deleted host stays Ready for most of a minute.
            let has_exact_match = levels[2].iter().any(is_ready);
            let may_be_own =
                |node: &Arc<Node>| node.ready && (node.provider_id.is_empty() || !has_exact_match);
            levels[..2].iter_mut().for_each(|names| {
                names.retain(|name| {
                    node(name).is_some_and(may_be_own) || ending_in(host).any(|own| own == *name)
                })
            });
        }
        let Some(mut names) = levels.into_iter().find(|names| !names.is_empty()) else {
            return Resolution::None;
        };
        // The Node of a slot's previous host stays for a while, cordoned, and soon is not Ready either.
        let rank =
            |name: &String| node(name).map(|node| (!node_annotations::is_our_cordon(node), node.ready));
        let best = names.iter().map(|name| rank(name)).max();
        names.retain(|name| Some(rank(name)) == best);
        match names[..] {
            [name] => Resolution::One(name.clone()),
            _ => Resolution::Ambiguous,
        }
    }

    /// The names of the nodes with this label.
    pub(super) fn labelled(&self, label: &MachineLabel) -> impl Iterator<Item = &String> + use<'_> {
        self.by_label.get(label).into_iter().flatten()
    }

    /// Whether a Ready node other than `name` has this label.
    pub(super) fn has_other_ready(&self, label: &MachineLabel, name: &str) -> bool {
        let mut others = self.labelled(label).filter(|other| *other != name);
        others.any(|other| self.by_name.get(other).is_some_and(|node| node.ready))
    }
}

fn forget<K: Hash + Eq>(index: &mut HashMap<K, BTreeSet<String>>, key: &K, name: &str) {
    if index.get_mut(key).is_some_and(|names| names.remove(name) && names.is_empty()) {
        index.remove(key);
    }
}

/// The whole provider id and each of its suffixes that begins at a segment.
fn provider_ids(node: &Node) -> BTreeSet<String> {
    let id = &node.provider_id;
    let id = if id.starts_with("azure://") { &id.to_ascii_lowercase() } else { id };
    let suffixes = id.match_indices('/').map(|(at, _)| &id[at + 1..]);
    suffixes
        .chain([id.as_str()])
        .filter(|id| !id.is_empty() && !id.starts_with('/'))
        .map(str::to_owned)
        .collect()
}
