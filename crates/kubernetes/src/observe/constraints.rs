//! The scheduling constraints in a pod's spec.

use bigfleet_operator::objects::{NodeCondition, NodeTerm, Toleration};
use bigfleet_operator::placement::{HostPort, Labels, PodTerm, Spread};
use k8s_openapi::api::core::v1::{
    ContainerPort, NodeSelector, NodeSelectorRequirement, NodeSelectorTerm, PodAffinityTerm, PodSpec,
    TopologySpreadConstraint,
};

use super::non_empty;
use crate::crd::convert::selector;

/// The required node affinity; `None` without any.
pub(crate) fn node_terms(spec: &PodSpec) -> Option<Vec<NodeTerm>> {
    let affinity = spec.affinity.as_ref()?.node_affinity.as_ref()?;
    affinity.required_during_scheduling_ignored_during_execution.as_ref().map(selector_terms)
}

/// The preferred node affinity, the highest weight first.
pub(super) fn preferred_nodes(spec: &PodSpec) -> Vec<NodeTerm> {
    let affinity = spec.affinity.iter().flat_map(|affinity| &affinity.node_affinity);
    let mut terms = Vec::from_iter(
        affinity.flat_map(|one| &one.preferred_during_scheduling_ignored_during_execution).flatten(),
    );
    terms.sort_by_key(|term| std::cmp::Reverse(term.weight));
    terms.into_iter().map(|term| node_term(&term.preference)).collect()
}

pub(super) fn selector_terms(selector: &NodeSelector) -> Vec<NodeTerm> {
    selector.node_selector_terms.iter().map(node_term).collect()
}

fn node_term(term: &NodeSelectorTerm) -> NodeTerm {
    let condition = |one: &NodeSelectorRequirement| NodeCondition {
        key: one.key.clone(),
        operator: one.operator.clone(),
        values: one.values.clone().unwrap_or_default(),
    };
    NodeTerm {
        labels: term.match_expressions.iter().flatten().map(condition).collect(),
        fields: term.match_fields.iter().flatten().map(condition).collect(),
    }
}

pub(super) fn is_in(key: &str, values: Vec<String>) -> NodeCondition {
    NodeCondition { key: key.to_owned(), operator: "In".to_owned(), values }
}

pub(crate) fn tolerations(spec: &PodSpec) -> Vec<Toleration> {
    let text = |field: &Option<String>| field.clone().unwrap_or_default();
    let all = spec.tolerations.iter().flatten();
    all.map(|one| Toleration {
        key: text(&one.key),
        operator: text(&one.operator),
        value: text(&one.value),
        effect: text(&one.effect),
    })
    .collect()
}

/// The host ports of containers and sidecars. Other init containers exit, so the scheduler ignores theirs.
pub(super) fn host_ports(spec: &PodSpec) -> Vec<HostPort> {
    let sidecars =
        spec.init_containers.iter().flatten().filter(|one| one.restart_policy.as_deref() == Some("Always"));
    let host_port = |declared: &ContainerPort| {
        // On the host network every container port is a host port. The API server fills that in for pods only.
        let implied = (spec.host_network == Some(true)).then_some(declared.container_port);
        let mut port = HostPort::default();
        port.port = declared.host_port.filter(|port| *port > 0).or(implied)?;
        port.protocol = non_empty(declared.protocol.as_ref()).unwrap_or("TCP").to_owned();
        port.ip = declared.host_ip.clone().filter(|ip| ip != "0.0.0.0").unwrap_or_default();
        Some(port)
    };
    sidecars
        .chain(&spec.containers)
        .flat_map(|one| one.ports.iter().flatten())
        .filter_map(host_port)
        .collect()
}

/// Pod affinity or anti-affinity of a pod in `namespace`.
///
/// `matchLabelKeys` and `mismatchLabelKeys` are not read: the API server merges them into the selector when it
/// creates the pod, and later label changes have no effect.
pub(super) fn pod_terms<'a>(
    terms: impl Iterator<Item = &'a PodAffinityTerm>,
    namespace: &str,
) -> Vec<PodTerm> {
    let convert = |declared: &PodAffinityTerm| {
        let mut term = PodTerm {
            topology_key: declared.topology_key.clone(),
            selector: declared.label_selector.as_ref().map(selector),
            namespaces: declared.namespaces.clone().unwrap_or_default(),
            namespace_selector: declared.namespace_selector.as_ref().map(selector),
        };
        if term.namespaces.is_empty() && term.namespace_selector.is_none() {
            term.namespaces.push(namespace.to_owned());
        }
        term
    };
    terms.map(convert).collect()
}

/// The spread constraints with this `whenUnsatisfiable` of a pod with these labels.
pub(super) fn spread(spec: &PodSpec, labels: &Labels, when: &str) -> Vec<Spread> {
    let convert = |declared: &TopologySpreadConstraint| {
        Spread {
            topology_key: declared.topology_key.clone(),
            max_skew: u32::try_from(declared.max_skew).unwrap_or(0).max(1),
            selector: declared.label_selector.as_ref().map(selector).and_then(|mut selector| {
                for key in declared.match_label_keys.iter().flatten() {
                    let Some(value) = labels.get(key) else { continue };
                    // Since 1.34 the API server has merged the same expression already.
                    let expression = (key.clone(), "In".to_owned(), vec![value.clone()]);
                    if !selector.match_expressions.contains(&expression) {
                        selector.match_expressions.push(expression);
                    }
                }
                // Unlike in affinity terms, an empty selector counts no pod here.
                (!selector.match_labels.is_empty() || !selector.match_expressions.is_empty())
                    .then_some(selector)
            }),
            min_domains: declared.min_domains.and_then(|count| u32::try_from(count).ok()).unwrap_or(0),
            ignore_node_affinity: declared.node_affinity_policy.as_deref() == Some("Ignore"),
            honor_taints: declared.node_taints_policy.as_deref() == Some("Honor"),
        }
    };
    let all = spec.topology_spread_constraints.iter().flatten();
    all.filter(|one| one.when_unsatisfiable == when).map(convert).collect()
}
