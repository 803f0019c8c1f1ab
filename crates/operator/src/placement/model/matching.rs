//! Kubernetes' rules for label selectors, node selectors and tolerations.

use super::objects::{HostPort, Labels, PodSpec};
pub(crate) use crate::node_taints::EFFECTS;
use crate::node_taints::parse_taint;
use crate::objects::{LabelSelector, Node, NodeCondition, NodeTerm, Toleration};

/// Key, value and effect.
pub(crate) type Taint = (String, String, String);

pub(crate) fn print_taint((key, value, effect): &Taint) -> String {
    format!("{key}{}{value}:{effect}", if value.is_empty() { "" } else { "=" })
}

/// The valid taints in a list with commas.
pub(crate) fn parse_taints(text: &str) -> impl Iterator<Item = Taint> {
    text.split(',').filter_map(|one| parse_taint(one.trim()))
}

/// The only field that a node selector term can test.
pub(crate) const NODE_NAME_FIELD: &str = "metadata.name";

/// Whether a selector matches the labels. An absent selector matches nothing, an empty one everything.
pub(crate) fn selects(selector: Option<&LabelSelector>, labels: &Labels) -> bool {
    selector.is_some_and(|selector| {
        has_labels(labels, &selector.match_labels)
            && selector
                .match_expressions
                .iter()
                .all(|(key, operator, values)| compare(operator, values, labels.get(key).map(String::as_str)))
    })
}

fn has_labels(labels: &Labels, wanted: &Labels) -> bool {
    wanted.iter().all(|(key, value)| labels.get(key) == Some(value))
}

/// Whether a condition holds for a label's value; `None` when the label is absent.
pub(crate) fn holds(condition: &NodeCondition, value: Option<&str>) -> bool {
    compare(&condition.operator, &condition.values, value)
}

fn compare(operator: &str, values: &[String], value: Option<&str>) -> bool {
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

/// Whether a node meets one of the terms. A term without conditions matches nothing.
pub(crate) fn meets_any(terms: &[NodeTerm], node: &Node) -> bool {
    terms.iter().any(|term| {
        let field = |one: &NodeCondition| holds(one, (one.key == NODE_NAME_FIELD).then_some(&node.name));
        !(term.labels.is_empty() && term.fields.is_empty())
            && term.labels.iter().all(|one| holds(one, node.labels.get(&one.key).map(String::as_str)))
            && term.fields.iter().all(field)
    })
}

/// Whether a node meets a pod's node selector and required node affinity.
pub(crate) fn selects_node(spec: &PodSpec, node: &Node) -> bool {
    has_labels(&node.labels, &spec.node_selector)
        && spec.node_terms.as_ref().is_none_or(|terms| meets_any(terms, node))
}

/// A pod's node selector together with each term of its required affinity that names no node.
pub(crate) fn label_terms(spec: &PodSpec) -> Vec<Vec<NodeCondition>> {
    let is_in = |(key, value): (&String, &String)| NodeCondition {
        key: key.clone(),
        operator: "In".to_owned(),
        values: vec![value.clone()],
    };
    let selector = Vec::from_iter(spec.node_selector.iter().map(is_in));
    let Some(terms) = &spec.node_terms else { return vec![selector] };
    terms
        .iter()
        .filter(|term| allows_new_nodes(term))
        .map(|term| [&selector[..], &term.labels].concat())
        .collect()
}

/// Whether a term can match a node whose name is not known yet.
pub(crate) fn allows_new_nodes(term: &NodeTerm) -> bool {
    term.fields.iter().all(|field| field.operator != "In") && term.labels.len() + term.fields.len() > 0
}

/// Whether a taint blocks pods that do not tolerate it.
pub(crate) fn is_enforced((_, _, effect): &Taint) -> bool {
    matches!(effect.as_str(), "NoSchedule" | "NoExecute")
}

/// Whether a taint lets a pod with these tolerations be scheduled.
pub(crate) fn admits(taint: &Taint, tolerations: &[Toleration]) -> bool {
    !is_enforced(taint) || is_tolerated(taint, tolerations)
}

/// Whether one of the tolerations matches a taint of any effect.
pub(crate) fn is_tolerated((key, value, effect): &Taint, tolerations: &[Toleration]) -> bool {
    let tolerates = |toleration: &Toleration| {
        let of_value = match toleration.operator.as_str() {
            "Exists" => true,
            "Gt" | "Lt" => {
                compare(&toleration.operator, std::slice::from_ref(&toleration.value), Some(value))
            }
            _ => toleration.value == *value,
        };
        // Without a key, Exists means every taint.
        let of_key = toleration.key == *key || (toleration.key.is_empty() && toleration.operator == "Exists");
        of_key && of_value && (toleration.effect.is_empty() || toleration.effect == *effect)
    };
    tolerations.iter().any(tolerates)
}

/// Whether a pod tolerates all of these taints.
pub(crate) fn tolerates(spec: &PodSpec, taints: &[Taint]) -> bool {
    taints.iter().all(|taint| admits(taint, &spec.tolerations))
}

/// Whether a node's labels and taints allow a pod.
pub(crate) fn allows(spec: &PodSpec, node: &Node) -> bool {
    selects_node(spec, node) && tolerates(spec, &node.taints)
}

/// Whether the scheduler may put a pod on a cordoned node.
pub(crate) fn tolerates_cordon(spec: &PodSpec) -> bool {
    let cordon = || ("node.kubernetes.io/unschedulable".to_owned(), String::new(), "NoSchedule".to_owned());
    let may_match = |one: &Toleration| one.key.is_empty() || one.key.ends_with("/unschedulable");
    spec.tolerations.iter().any(may_match) && admits(&cordon(), &spec.tolerations)
}

/// Whether two pods open the same port of their node.
pub(crate) fn ports_conflict(one: &PodSpec, other: &PodSpec) -> bool {
    let conflict = |a: &HostPort, b: &HostPort| {
        (a.port, &a.protocol) == (b.port, &b.protocol) && (a.ip == b.ip || a.ip.is_empty() || b.ip.is_empty())
    };
    one.host_ports.iter().any(|a| other.host_ports.iter().any(|b| conflict(a, b)))
}

/// Whether a pod's node selector or required affinity names a label.
pub(crate) fn selects_by(spec: &PodSpec, key: &str) -> bool {
    let mut conditions = spec.node_terms.iter().flatten().flat_map(|term| &term.labels);
    spec.node_selector.contains_key(key) || conditions.any(|condition| condition.key == key)
}
