//! Pod specs, interned so that replicas share one, with the number of bound pods per node.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use bigfleet_types::{ResourceName, Resources};
use hashbrown::HashMap;

use super::objects::PodSpec;
use crate::objects::LabelSelector;

/// The resource that limits the number of pods on a node.
pub(crate) const PODS: &str = "pods";

/// One distinct pod spec.
#[derive(Debug)]
pub(crate) struct Template {
    /// Depends on arrival order, so use it only for identity and never to order a decision.
    pub(crate) id: u64,
    pub(crate) spec: Arc<PodSpec>,
    /// The requests, plus one `pods` slot.
    pub(crate) size: Resources,
}

impl Template {
    /// Whether its pods belong to their node: DaemonSet and mirror pods.
    pub(crate) fn is_per_node(&self) -> bool {
        self.spec.is_per_node()
    }

    /// Whether its pods run to completion, so that an eviction would lose their work.
    pub(crate) fn runs_once(&self) -> bool {
        self.spec.runs_to_completion()
    }

    pub(crate) fn owner_is(&self, kind: &str) -> bool {
        self.spec.owner.as_ref().is_some_and(|owner| owner.kind == kind)
    }
}

/// Requests plus one `pods` slot.
pub(crate) fn with_slot(requests: &Resources) -> Resources {
    requests.max(&Resources::from_amounts([(ResourceName::new(PODS), 1)]))
}

/// How many pods of one template are bound to one node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Count {
    /// Pods whose requests count as used on the node.
    pub(crate) present: u32,
    /// Pods that are not terminating. Only these count for topology spread.
    pub(crate) live: u32,
}

/// A template and where its pods are.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) template: Arc<Template>,
    pub(crate) nodes: BTreeMap<Arc<str>, Count>,
    pods: usize,
}

/// All templates in use, reference-counted by pod.
#[derive(Debug, Default)]
pub(crate) struct Templates {
    by_spec: HashMap<Arc<PodSpec>, u64>,
    entries: HashMap<u64, Entry>,
    /// Template ids by the hash of a [`Key`]. A collision only adds a candidate that the caller then rejects.
    index: HashMap<u64, BTreeSet<u64>>,
    hasher: RandomState,
    next: u64,
}

impl Templates {
    /// Returns the template for a spec, creating it if needed, and increments its reference count.
    pub(crate) fn acquire(&mut self, spec: &Arc<PodSpec>) -> Arc<Template> {
        if let Some(entry) = self.by_spec.get(spec).and_then(|id| self.entries.get_mut(id)) {
            entry.pods += 1;
            return entry.template.clone();
        }
        self.next += 1;
        let id = self.next;
        let template = Arc::new(Template { id, spec: spec.clone(), size: with_slot(&spec.requests) });
        self.by_spec.insert(spec.clone(), id);
        for key in keys(spec) {
            self.index.entry(self.hasher.hash_one(key)).or_default().insert(id);
        }
        self.entries.insert(id, Entry { template: template.clone(), nodes: BTreeMap::new(), pods: 1 });
        template
    }

    /// Decrements a template's reference count, and removes the template at zero.
    pub(crate) fn release(&mut self, template: &Template) {
        let Some(entry) = self.entries.get_mut(&template.id) else { return };
        entry.pods -= 1;
        if entry.pods > 0 {
            return;
        }
        self.entries.remove(&template.id);
        self.by_spec.remove(&template.spec);
        for key in keys(&template.spec).iter().map(|key| self.hasher.hash_one(key)) {
            if self.index.get_mut(&key).is_some_and(|ids| ids.remove(&template.id) && ids.is_empty()) {
                self.index.remove(&key);
            }
        }
    }

    /// Adds a pod to the count of a node, or subtracts it.
    pub(crate) fn count(&mut self, template: &Template, node: &Arc<str>, live: bool, add: bool) {
        let Some(entry) = self.entries.get_mut(&template.id) else { return };
        let count = entry.nodes.entry(node.clone()).or_default();
        let step = if add { 1 } else { -1 };
        count.present = count.present.saturating_add_signed(step);
        count.live = count.live.saturating_add_signed(if live { step } else { 0 });
        if count.present == 0 {
            entry.nodes.remove(node);
        }
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.values()
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Template> {
        self.entries.values().map(|entry| &*entry.template)
    }

    /// A superset of the templates that a selector matches.
    pub(crate) fn selected_by(&self, selector: Option<&LabelSelector>) -> Vec<&Entry> {
        match selector.map(anchors) {
            None => Vec::new(),
            Some(None) => self.entries.values().collect(),
            Some(Some(labels)) => self.look_up(labels.into_iter().map(|(key, value)| Key::Label(key, value))),
        }
    }

    /// A superset of the templates whose anti-affinity, even if only preferred, or host ports conflict with a pod.
    pub(crate) fn repelling(&self, spec: &PodSpec) -> Vec<&Entry> {
        let labels = spec.labels.iter().map(|(key, value)| Key::Repels(key, value));
        let ports = spec.host_ports.iter().map(|port| Key::Port(port.port));
        self.look_up(labels.chain(ports).chain([Key::RepelsAny]))
    }

    fn look_up<'k>(&self, keys: impl Iterator<Item = Key<'k>>) -> Vec<&Entry> {
        let ids: BTreeSet<&u64> =
            keys.filter_map(|key| self.index.get(&self.hasher.hash_one(key))).flatten().collect();
        ids.into_iter().filter_map(|id| self.entries.get(id)).collect()
    }
}

/// An index key for templates, so that checking one pod does not scan every template.
#[derive(Hash)]
enum Key<'a> {
    /// It has this label.
    Label(&'a str, &'a str),
    /// Its anti-affinity may match pods with this label.
    Repels(&'a str, &'a str),
    /// Its anti-affinity may match pods with any labels.
    RepelsAny,
    /// It opens this host port.
    Port(i32),
}

fn keys(spec: &PodSpec) -> Vec<Key<'_>> {
    let mut keys: Vec<_> = spec.labels.iter().map(|(key, value)| Key::Label(key, value)).collect();
    keys.extend(spec.host_ports.iter().map(|port| Key::Port(port.port)));
    for selector in spec
        .anti_affinity
        .iter()
        .chain(&spec.preferred_anti_affinity)
        .filter_map(|term| term.selector.as_ref())
    {
        match anchors(selector) {
            Some(labels) => keys.extend(labels.into_iter().map(|(key, value)| Key::Repels(key, value))),
            None => keys.push(Key::RepelsAny),
        }
    }
    keys
}

/// A set of labels such that every pod that the selector matches has at least one. `None` if it requires no
/// label value.
fn anchors(selector: &LabelSelector) -> Option<Vec<(&str, &str)>> {
    if let Some((key, value)) = selector.match_labels.first_key_value() {
        return Some(vec![(key, value)]);
    }
    let (key, _, values) = selector.match_expressions.iter().find(|(_, operator, _)| operator == "In")?;
    Some(values.iter().map(|value| (&**key, &**value)).collect())
}

/// Whether a pod has anti-affinity or host ports, which can exclude other pods.
pub(crate) fn is_exclusive(spec: &PodSpec) -> bool {
    !(spec.anti_affinity.is_empty() && spec.host_ports.is_empty())
}
