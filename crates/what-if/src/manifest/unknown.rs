//! The custom resources of a manifest. Their controllers may create pods that a prediction cannot count.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bigfleet_input::{Node, Refused};

use crate::objects;

/// Objects that are named for each kind; the others are counted.
const MAX_NAMED: usize = 3;
/// Kubernetes' own API groups under `k8s.io`. Others there, such as `sparkoperator`, are custom resources.
const BUILT_IN: &str = "admissionregistration apiextensions apiregistration apiserver authorization certificates \
                        coordination discovery events networking node resource scheduling storage";
/// Fields that suggest pods.
const OF_WORKLOADS: [&str; 3] = ["\"replicas\"", "\"requests\"", "\"containers\""];

/// By kind: whether an object looks like a workload, and the names.
#[derive(Default)]
pub(super) struct Unknown(BTreeMap<String, (bool, Vec<String>)>);

impl Unknown {
    /// Records an object of a kind that is not simulated, unless it is one of Kubernetes' own, which have no pods.
    pub(super) fn add(&mut self, kind: &str, node: Node<'_>) -> Result<(), Refused> {
        let mut object = node.object()?;
        let version = object.take("apiVersion", Node::text).unwrap_or_default();
        let group = version.rsplit_once('/').map_or("", |(group, _)| group);
        let area = group.strip_suffix(".k8s.io").and_then(|name| name.rsplit('.').next());
        if !group.contains('.') || area.is_some_and(|area| BUILT_IN.split(' ').any(|one| one == area)) {
            return Ok(());
        }
        let name = object.take("metadata", Node::object).and_then(|mut meta| meta.take("name", Node::text));
        let (has_pods, names) = self.0.entry(kind.to_owned()).or_default();
        *has_pods |= OF_WORKLOADS.iter().any(|field| node.source().contains(field));
        names.push(objects::display(kind, name.as_deref()));
        Ok(())
    }

    /// One note for each kind, those that look like workloads first.
    pub(super) fn notes(&self) -> Vec<String> {
        let mut kinds = Vec::from_iter(self.0.values());
        kinds.sort_by_key(|(has_pods, _)| Reverse(*has_pods));
        let note = |(has_pods, names): &(bool, Vec<String>)| {
            let remedy = if *has_pods { "; it seems to have pods, so add them as a Deployment" } else { "" };
            let named = bigfleet_input::some_of(names, MAX_NAMED);
            format!("{named}: not counted, because BigFleet does not know this kind{remedy}")
        };
        kinds.into_iter().map(note).collect()
    }
}
