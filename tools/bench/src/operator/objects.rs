//! Kubernetes objects as an API server would send them.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};
use bigfleet_kubernetes::crd::{CapacityRequest, CapacityRequestPhase};
use bigfleet_kubernetes::pods::core::{Action, Rules, decide};
use bigfleet_kubernetes::pods::facts::Facts;
use bigfleet_types::keys;
use k8s_openapi::api::core::v1::{Pod, PodCondition, PodStatus};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::workload::START;

/// The pods of one controller.
pub(crate) struct Template {
    pod: Pod,
    owner: String,
}

impl Template {
    /// `owner`: the controller's kind and name, which is also its uid. `constraints`: further fields of the pod spec.
    pub(crate) fn new(
        namespace: &str,
        app: &str,
        (kind, owner): (&str, &str),
        requests: &BTreeMap<String, String>,
        mut constraints: Value,
    ) -> Result<Self> {
        constraints["containers"] =
            json!([{"name": "app", "image": "app:1", "resources": {"requests": requests}}]);
        constraints["priority"] = 1000.into();
        let tolerate = |taint| json!({"key": taint, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300});
        constraints["tolerations"] =
            ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"].map(tolerate).into();
        let reference =
            json!({"apiVersion": "apps/v1", "kind": kind, "name": owner, "uid": owner, "controller": true});
        let metadata =
            json!({"namespace": namespace, "labels": {"app": app}, "ownerReferences": [reference]});
        Ok(Self { pod: parse(json!({"metadata": metadata, "spec": constraints}))?, owner: owner.to_owned() })
    }

    pub(crate) fn zone_spread(app: &str) -> Value {
        json!({"topologySpreadConstraints": [{
            "maxSkew": 1, "topologyKey": keys::ZONE, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": selector(app),
        }]})
    }

    /// `kind`: `podAffinity` or `podAntiAffinity`.
    pub(crate) fn affinity(kind: &str, app: &str, topology_key: &str) -> Value {
        let term = json!({"topologyKey": topology_key, "labelSelector": selector(app)});
        json!({"affinity": {kind: {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}})
    }

    /// A replica: running on `node`, or Unschedulable. `number` is unique in the cluster.
    pub(crate) fn pod(&self, number: u64, node: Option<String>) -> Pod {
        let mut pod = self.pod.clone();
        pod.metadata.name = Some(format!("{}-{number}", self.owner));
        pod.metadata.uid = Some(format!("{number:08x}-0000-4000-8000-{number:012}"));
        let scheduled = PodCondition {
            type_: "PodScheduled".to_owned(),
            status: if node.is_some() { "True" } else { "False" }.to_owned(),
            reason: node.is_none().then(|| "Unschedulable".to_owned()),
            ..PodCondition::default()
        };
        let phase = Some(if node.is_some() { "Running" } else { "Pending" }.to_owned());
        pod.status = Some(PodStatus { phase, conditions: Some(vec![scheduled]), ..PodStatus::default() });
        pod.spec.get_or_insert_default().node_name = node;
        pod
    }

    /// The ReplicaSet or DaemonSet.
    pub(crate) fn controller<T: DeserializeOwned>(&self) -> Result<T> {
        let labels = &self.pod.metadata.labels;
        let template = json!({"metadata": {"labels": labels}, "spec": self.pod.spec});
        parse(
            json!({"metadata": self.metadata(), "spec": {"selector": {"matchLabels": labels}, "template": template}}),
        )
    }

    /// A PodDisruptionBudget that allows one disruption.
    pub(crate) fn budget<T: DeserializeOwned>(&self) -> Result<T> {
        let status =
            json!({"disruptionsAllowed": 1, "currentHealthy": 30, "desiredHealthy": 29, "expectedPods": 30});
        let spec = json!({"maxUnavailable": 1, "selector": {"matchLabels": self.pod.metadata.labels}});
        parse(json!({"metadata": self.metadata(), "spec": spec, "status": status}))
    }

    fn metadata(&self) -> Value {
        json!({"namespace": self.pod.metadata.namespace, "name": self.owner, "uid": self.owner})
    }

    /// The CapacityRequest that the pod controller creates for a pod.
    pub(crate) fn request(pod: &Pod, acknowledged: bool) -> Result<CapacityRequest> {
        let facts = Facts::of(pod).context("the pod controller cannot read a pod of the benchmark")?;
        let decision = decide(&facts, None, &Rules::default(), &|_| false, START);
        let Action::Apply(mut request) = decision.action else {
            bail!("the pod controller creates no request for {}: {:?}", facts.name, decision.outcome);
        };
        request.metadata.uid = Some(facts.uid.replace("-0000-", "-0001-"));
        request.status.get_or_insert_default().phase =
            acknowledged.then_some(CapacityRequestPhase::Acknowledged);
        Ok(*request)
    }
}

fn selector(app: &str) -> Value {
    json!({"matchLabels": {"app": app}})
}

pub(super) fn parse<T: DeserializeOwned>(object: Value) -> Result<T> {
    serde_json::from_value(object).context("an object of the benchmark is invalid")
}
