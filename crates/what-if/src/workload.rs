//! Equal pods, in the form in which the operator gets them.

use std::sync::Arc;

use bigfleet_kubernetes::observe;
use bigfleet_kubernetes::pods::direct::PodDemand;
use bigfleet_operator::aggregate::Aggregate;
use bigfleet_operator::objects::{NodeCondition, NodeTerm};
use bigfleet_operator::placement::{Observation, PodSpec};
use bigfleet_types::Need;
use k8s_openapi::api::core::v1::Pod;

/// The most pods that are added to one cluster: Kubernetes' documented limit.
pub(crate) const MAX_PODS: u64 = 150_000;

/// The label of a pod whose DRA claims have become requests. An export does not say which devices are free, so such a pod
/// uses only new nodes.
pub(crate) const CLAIMS_DEVICES: &str = "what-if/claims-devices";

#[derive(Debug, Clone)]
pub(crate) struct Workload {
    /// Such as `Deployment web`. Empty for the pods of a saved fleet, which have no names.
    pub(crate) name: Arc<str>,
    /// Without a `demand`, its pods never ask for a machine.
    pub(crate) spec: Arc<PodSpec>,
    pub(crate) replicas: u64,
    /// Whether its pod is created only once that of the workload before it runs, as in an ordered StatefulSet.
    pub(crate) waits: bool,
}

impl Workload {
    /// One pod, which must have a name, a namespace and a uid. `None` if it has finished.
    pub(crate) fn of(name: Arc<str>, pod: &Pod) -> Option<Self> {
        let mut observation = observe::pod(pod)?;
        PodDemand::default().attach(pod, &mut observation);
        let Observation::Pod(observed) = observation else { return None };
        Some(Self { name, spec: observed.spec, replicas: 1, waits: false })
    }

    /// Its row in the roll-up of a cluster that sends only totals.
    pub(crate) fn total(&self) -> Result<Option<Need>, String> {
        let Some(request) = &self.spec.demand else { return Ok(None) };
        let mut aggregate = Aggregate::default();
        if let Some(skip) = aggregate.apply(request).skip {
            return Err(skip.detail);
        }
        let row = aggregate.rows().needs.first().map(Need::try_from).transpose();
        let replicas = i64::try_from(self.replicas).unwrap_or(i64::MAX);
        let scaled = |pod: Need| Need { aggregate: pod.aggregate.scale(replicas), ..pod };
        Ok(row.map_err(|error| error.to_string())?.map(scaled))
    }

    pub(crate) fn set_priority(&mut self, priority: i32) {
        let spec = Arc::make_mut(&mut self.spec);
        spec.priority = priority;
        spec.demand.iter_mut().for_each(|demand| Arc::make_mut(demand).priority = priority);
    }
}

/// Node affinity for one value of a label.
pub(crate) fn with_label(key: &str, value: &str) -> Vec<NodeTerm> {
    let values = vec![value.to_owned()];
    let condition = NodeCondition { key: key.to_owned(), operator: "In".to_owned(), values };
    vec![NodeTerm { labels: vec![condition], fields: Vec::new() }]
}
