//! Pod specs, interned so that replicas share one, with the number of bound pods per node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_types::{ResourceName, Resources};
use hashbrown::HashMap;

use super::objects::PodSpec;

/// The resource that limits the number of pods on a node.
pub(super) const PODS: &str = "pods";

/// One distinct pod spec.
#[derive(Debug)]
pub(super) struct Template {
    /// Depends on the order of arrival, so it identifies a template and never orders a decision.
    pub(super) id: u64,
    pub(super) spec: Arc<PodSpec>,
    /// The requests, plus one `pods` slot.
    pub(super) size: Resources,
}

impl Template {
    /// Whether its pods belong to their node: DaemonSet and mirror pods.
    pub(super) fn is_per_node(&self) -> bool {
        self.spec.mirror || self.owner_is("DaemonSet")
    }

    pub(super) fn owner_is(&self, kind: &str) -> bool {
        self.spec.owner.as_ref().is_some_and(|owner| owner.kind == kind)
    }
}

/// Requests plus one `pods` slot.
pub(super) fn with_slot(requests: &Resources) -> Resources {
    requests.max(&Resources::from_amounts([(ResourceName::new(PODS), 1)]))
}

/// How many pods of one template are bound to one node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Count {
    /// Those that occupy the node.
    pub(super) present: u32,
    /// Those that are not terminating; only they count for topology spread.
    pub(super) live: u32,
}

/// A template and where its pods are.
#[derive(Debug)]
pub(super) struct Entry {
    pub(super) template: Arc<Template>,
    pub(super) nodes: BTreeMap<Arc<str>, Count>,
    pods: usize,
}

/// All templates that some pod has.
#[derive(Debug, Default)]
pub(super) struct Templates {
    by_spec: HashMap<Arc<PodSpec>, u64>,
    entries: HashMap<u64, Entry>,
    by_namespace: BTreeMap<String, BTreeSet<u64>>,
    /// Those with anti-affinity or host ports: they constrain other pods.
    exclusive: BTreeSet<u64>,
    next: u64,
}

impl Templates {
    /// The template of one more pod.
    pub(super) fn acquire(&mut self, spec: &Arc<PodSpec>) -> Arc<Template> {
        if let Some(entry) = self.by_spec.get(spec).and_then(|id| self.entries.get_mut(id)) {
            entry.pods += 1;
            return entry.template.clone();
        }
        self.next += 1;
        let id = self.next;
        let template = Arc::new(Template { id, spec: spec.clone(), size: with_slot(&spec.requests) });
        self.by_spec.insert(spec.clone(), id);
        self.by_namespace.entry(spec.namespace.clone()).or_default().insert(id);
        if is_exclusive(spec) {
            self.exclusive.insert(id);
        }
        self.entries.insert(id, Entry { template: template.clone(), nodes: BTreeMap::new(), pods: 1 });
        template
    }

    /// One pod less has this template.
    pub(super) fn release(&mut self, template: &Template) {
        let Some(entry) = self.entries.get_mut(&template.id) else { return };
        entry.pods -= 1;
        if entry.pods > 0 {
            return;
        }
        self.entries.remove(&template.id);
        self.by_spec.remove(&template.spec);
        self.exclusive.remove(&template.id);
        if let Some(ids) = self.by_namespace.get_mut(&template.spec.namespace) {
            ids.remove(&template.id);
            if ids.is_empty() {
                self.by_namespace.remove(&template.spec.namespace);
            }
        }
    }

    /// Adds a pod to the count of a node, or subtracts it.
    pub(super) fn count(&mut self, template: &Template, node: &Arc<str>, live: bool, add: bool) {
        let Some(entry) = self.entries.get_mut(&template.id) else { return };
        let count = entry.nodes.entry(node.clone()).or_default();
        let step = if add { 1 } else { -1 };
        count.present = count.present.saturating_add_signed(step);
        count.live = count.live.saturating_add_signed(if live { step } else { 0 });
        if count.present == 0 {
            entry.nodes.remove(node);
        }
    }

    /// The templates of the namespaces for which `wanted` holds.
    pub(super) fn in_namespaces(&self, wanted: impl Fn(&str) -> bool) -> impl Iterator<Item = &Entry> {
        let ids = self.by_namespace.iter().filter(move |(name, _)| wanted(name)).flat_map(|(_, ids)| ids);
        ids.filter_map(|id| self.entries.get(id))
    }

    /// The templates with anti-affinity or host ports.
    pub(super) fn exclusive(&self) -> impl Iterator<Item = &Entry> {
        self.exclusive.iter().filter_map(|id| self.entries.get(id))
    }
}

/// Whether a pod keeps other pods away.
pub(super) fn is_exclusive(spec: &PodSpec) -> bool {
    !(spec.anti_affinity.is_empty() && spec.host_ports.is_empty())
}
