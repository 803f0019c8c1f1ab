//! Detects gangs: pods with required affinity to their own workload, which must share a topology domain.
//!
//! Required affinity to other workloads does not form a gang. Forcing all replicas of a web server into one
//! domain because each must be near a cache would create an artificial shortage.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Pod, PodAffinityTerm};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;

use crate::crd::CoLocation;

/// The label that holds the name of every namespace.
const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";

/// The result of analysing a pod's required pod affinity.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Found {
    /// The gang that the pod is in.
    pub gang: Option<CoLocation>,
    /// Whether a term was ignored because it selects another workload.
    pub cross_workload: bool,
    /// Whether a further term that selects the pod's own workload was ignored.
    pub several: bool,
}

/// Analyses the pod's required pod affinity. A request cannot express preferred affinity or anti-affinity.
#[must_use]
pub fn of(pod: &Pod) -> Found {
    let mut found = Found::default();
    let terms = pod
        .spec
        .as_ref()
        .and_then(|spec| spec.affinity.as_ref())
        .and_then(|affinity| affinity.pod_affinity.as_ref())
        .and_then(|affinity| affinity.required_during_scheduling_ignored_during_execution.as_ref());
    let none = BTreeMap::new();
    let labels = pod.metadata.labels.as_ref().unwrap_or(&none);
    let namespace = pod.metadata.namespace.as_deref().unwrap_or_default();
    for term in terms.into_iter().flatten() {
        let own = term.label_selector.as_ref().is_some_and(|selector| matches(selector, labels))
            && covers(term, namespace);
        match (own, &found.gang) {
            (false, _) => found.cross_workload = true,
            (true, Some(_)) => found.several = true,
            (true, None) => {
                found.gang = Some(CoLocation {
                    label_selector: term.label_selector.clone(),
                    topology_key: term.topology_key.clone(),
                });
            }
        }
    }
    found
}

/// Whether the term applies to `namespace`. A namespace selector is matched against the name label only.
fn covers(term: &PodAffinityTerm, namespace: &str) -> bool {
    let names = term.namespaces.as_deref().unwrap_or_default();
    if names.iter().any(|name| name == namespace) {
        return true;
    }
    match &term.namespace_selector {
        None => names.is_empty(),
        Some(selector) => {
            let labels = BTreeMap::from([(NAMESPACE_NAME.to_owned(), namespace.to_owned())]);
            matches(selector, &labels)
        }
    }
}

fn matches(selector: &LabelSelector, labels: &BTreeMap<String, String>) -> bool {
    let exact = selector.match_labels.iter().flatten().all(|(key, value)| labels.get(key) == Some(value));
    exact
        && selector.match_expressions.iter().flatten().all(|one| {
            let value = labels.get(&one.key);
            let listed = value.is_some_and(|value| one.values.iter().flatten().any(|other| other == value));
            match one.operator.as_str() {
                "In" => listed,
                "NotIn" => !listed,
                "Exists" => value.is_some(),
                "DoesNotExist" => value.is_none(),
                _ => false,
            }
        })
}
