//! Selectors, node affinity and tolerations.

use k8s_openapi::api::core::v1::{
    NodeSelector, NodeSelectorRequirement, PodAffinityTerm, PodSpec, Taint, Toleration,
    TopologySpreadConstraint,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;

use super::objects::{Labels, Node, Pod};

pub(crate) const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";

fn expression_holds(value: Option<&str>, operator: &str, values: Option<&Vec<String>>) -> bool {
    let values = values.map_or(&[][..], Vec::as_slice);
    let listed = || value.is_some_and(|value| values.iter().any(|one| one == value));
    let numbers = || Some((value?.parse::<i64>().ok()?, values.first()?.parse::<i64>().ok()?));
    match operator {
        "In" => listed(),
        "NotIn" => !listed(),
        "Exists" => value.is_some(),
        "DoesNotExist" => value.is_none(),
        "Gt" => numbers().is_some_and(|(value, bound)| value > bound),
        "Lt" => numbers().is_some_and(|(value, bound)| value < bound),
        _ => false,
    }
}

/// A missing selector selects nothing, an empty one everything.
pub(crate) fn selects(selector: Option<&LabelSelector>, labels: &Labels) -> bool {
    let Some(selector) = selector else { return false };
    selector.match_labels.iter().flatten().all(|(key, value)| labels.get(key) == Some(value))
        && selector.match_expressions.iter().flatten().all(|one| {
            expression_holds(labels.get(&one.key).map(String::as_str), &one.operator, one.values.as_ref())
        })
}

/// Terms are alternatives; an empty term matches no node.
pub(super) fn selects_node(selector: &NodeSelector, node: &Node) -> bool {
    selector.node_selector_terms.iter().any(|term| {
        let holds = |one: &NodeSelectorRequirement, value| {
            expression_holds(value, &one.operator, one.values.as_ref())
        };
        let on_labels = term.match_expressions.as_deref().unwrap_or_default();
        let on_fields = term.match_fields.as_deref().unwrap_or_default();
        on_labels.len() + on_fields.len() > 0
            && on_labels.iter().all(|one| holds(one, node.label(&one.key)))
            && on_fields.iter().all(|one| holds(one, (one.key == "metadata.name").then(|| node.name())))
    })
}

/// Whether a node meets a pod's node selector and required node affinity.
pub(super) fn node_affinity_holds(spec: &PodSpec, node: &Node) -> bool {
    let affinity = spec.affinity.as_ref().and_then(|affinity| affinity.node_affinity.as_ref());
    let required = affinity.and_then(|all| all.required_during_scheduling_ignored_during_execution.as_ref());
    spec.node_selector.iter().flatten().all(|(key, value)| node.label(key) == Some(value))
        && required.is_none_or(|required| selects_node(required, node))
}

/// The first of a pod's tolerations that covers a taint.
pub(super) fn toleration_for<'a>(spec: &'a PodSpec, taint: &Taint) -> Option<&'a Toleration> {
    spec.tolerations.iter().flatten().find(|toleration| {
        let unset_or = |field: &Option<String>, wanted: &str| {
            field.as_deref().is_none_or(|field| field.is_empty() || field == wanted)
        };
        let same_value =
            toleration.value.as_deref().unwrap_or_default() == taint.value.as_deref().unwrap_or_default();
        unset_or(&toleration.effect, &taint.effect)
            && unset_or(&toleration.key, &taint.key)
            && (toleration.operator.as_deref() == Some("Exists") || same_value)
    })
}

/// Whether a pod tolerates every taint that forbids scheduling.
pub(super) fn tolerates_node(spec: &PodSpec, node: &Node) -> bool {
    node.taints()
        .iter()
        .all(|taint| taint.effect == "PreferNoSchedule" || toleration_for(spec, taint).is_some())
}

pub(crate) fn affinity_terms(pod: &Pod) -> &[PodAffinityTerm] {
    let affinity = pod.spec().affinity.as_ref().and_then(|affinity| affinity.pod_affinity.as_ref());
    affinity
        .and_then(|all| all.required_during_scheduling_ignored_during_execution.as_deref())
        .unwrap_or_default()
}

pub(super) fn anti_affinity_terms(pod: &Pod) -> &[PodAffinityTerm] {
    let affinity = pod.spec().affinity.as_ref().and_then(|affinity| affinity.pod_anti_affinity.as_ref());
    affinity
        .and_then(|all| all.required_during_scheduling_ignored_during_execution.as_deref())
        .unwrap_or_default()
}

/// Each term with its weight.
pub(crate) fn preferred_anti_affinity(pod: &Pod) -> impl Iterator<Item = (i32, &PodAffinityTerm)> {
    let affinity = pod.spec().affinity.as_ref().and_then(|affinity| affinity.pod_anti_affinity.as_ref());
    let terms =
        affinity.into_iter().flat_map(|all| &all.preferred_during_scheduling_ignored_during_execution);
    terms.flatten().map(|one| (one.weight, &one.pod_affinity_term))
}

pub(crate) fn soft_spread(pod: &Pod) -> impl Iterator<Item = &TopologySpreadConstraint> {
    let all = pod.spec().topology_spread_constraints.iter().flatten();
    all.filter(|constraint| constraint.when_unsatisfiable == "ScheduleAnyway")
}

/// Whether an affinity term of the pod `holder` selects the pod `other`.
pub(crate) fn term_matches(term: &PodAffinityTerm, holder: &Pod, other: &Pod) -> bool {
    let named = term.namespaces.as_deref().unwrap_or_default();
    let in_scope = if named.is_empty() && term.namespace_selector.is_none() {
        holder.namespace() == other.namespace()
    } else {
        let labels = Labels::from([(NAMESPACE_NAME.to_owned(), other.namespace().to_owned())]);
        named.iter().any(|name| name == other.namespace())
            || selects(term.namespace_selector.as_ref(), &labels)
    };
    in_scope && selects(term.label_selector.as_ref(), other.labels())
}

/// Whether the API server accepts this as a label value.
pub(crate) fn is_label_value(value: &str) -> bool {
    let edge = |c: Option<char>| c.is_none_or(|c| c.is_ascii_alphanumeric());
    value.len() <= 63
        && value.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
        && edge(value.chars().next())
        && edge(value.chars().next_back())
}
