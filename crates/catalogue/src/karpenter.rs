//! Karpenter's NodePools: which machines they allow, and how they are given to BigFleet.
//!
//! A NodePool that is *taken over* has an annotation and a disruption budget of zero, so Karpenter removes none of its nodes.
//! Karpenter still launches and terminates the NodeClaims that someone else creates and deletes. Release 0.4.0 also
//! *parked* it, with a CPU limit of zero.

mod report;
mod requirements;
mod service;

use bigfleet_types::Quantity;
use serde_json::{Value, json};

pub use crate::list::{AUTO_MODE_PREFIX, AWS_PREFIX};
pub use report::{PoolReport, REPORT_ANNOTATION, REPORT_LEASE};
pub use requirements::{Requirement, Requirements};
pub use service::Service;

/// The annotation by which a NodePool is given to BigFleet. Its value is [`ANY_CLUSTER`], or the id of the only cluster in
/// which it applies.
pub const CLUSTER_ID: &str = "bigfleet.lucy.sh/cluster-id";
/// The value of [`CLUSTER_ID`] with which one manifest serves all clusters.
pub const ANY_CLUSTER: &str = "*";
/// The annotation that keeps, in JSON, the CPU limit and the budgets that a NodePool had before it was parked.
const PARKED_FROM: &str = "bigfleet.lucy.sh/parked-from";
/// The label that, with the value `never`, keeps Karpenter from buying for a NodePool even while BigFleet cannot.
pub const FALLBACK: &str = "bigfleet.lucy.sh/fallback";
/// The label that says whether an EC2 instance has its hardware to itself.
pub const TENANCY: &str = "karpenter.k8s.aws/instance-tenancy";
/// The resource of an Elastic Fabric Adapter. EC2 attaches one only if the launch asks for it.
pub const EFA: &str = "vpc.amazonaws.com/efa";
/// The label, with the value `true`, of a host that is launched with its [`EFA`]s.
pub const WITH_EFA: &str = "bigfleet.lucy.sh/efa";
/// The resource that EKS makes each Windows pod request.
pub const WINDOWS_ADDRESS: &str = "vpc.amazonaws.com/PrivateIPv4Address";
/// The label, with the value `true`, of the types with an NVIDIA GPU.
pub const GPU_PRESENT: &str = "nvidia.com/gpu.present";
/// The label under which the EBS driver repeats a node's zone.
pub const EBS_ZONE: &str = "topology.ebs.csi.aws.com/zone";
/// The domain of the labels that AKS sets.
pub const AKS_DOMAIN: &str = "kubernetes.azure.com";
/// The label with the id of an AWS zone, which is the same in all accounts.
pub const ZONE_ID: &str = "topology.k8s.aws/zone-id";
/// The annotation that says how Karpenter hashes a NodePool's template.
pub const HASH_VERSION: &str = "karpenter.sh/nodepool-hash-version";
/// That of Karpenter 1.0 to 1.16. Another may come with other rules for NodeClaims.
const KNOWN_HASH_VERSION: &str = "v3";
/// The reasons of a budget that names none. With the CRD of Karpenter 1.16, the API server adds them in this order.
const DEFAULT_REASONS: [&str; 3] = ["Empty", "Drifted", "Underutilized"];

/// A NodePool of `karpenter.sh/v1` in JSON.
#[derive(Debug, Clone, Copy)]
pub struct NodePool<'a>(&'a Value);

/// The node class that a NodePool names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClassRef<'a> {
    /// Its API group; empty in `v1beta1`.
    pub group: &'a str,
    /// Such as `EC2NodeClass`; may be empty in `v1beta1`.
    pub kind: &'a str,
    /// Its name.
    pub name: &'a str,
}

impl ClassRef<'_> {
    /// Whether its hosts are EC2 instances.
    #[must_use]
    pub fn is_aws(self) -> bool {
        self.is_ec2() || self.is_auto_mode()
    }

    /// Whether it is a class of a self-hosted Karpenter on AWS.
    #[must_use]
    pub fn is_ec2(self) -> bool {
        self.kind == "EC2NodeClass"
    }

    /// Whether it is a class of EKS Auto Mode.
    #[must_use]
    pub fn is_auto_mode(self) -> bool {
        self.group == "eks.amazonaws.com"
    }

    /// The key of the label by which a node names its class.
    #[must_use]
    pub fn label_key(self) -> String {
        format!("{}/{}", self.group, self.kind.to_lowercase())
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Whether a number, a quantity or a percentage is zero.
fn is_zero(value: &Value) -> bool {
    let written = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    Quantity::parse(written.trim_end_matches('%')).is_ok_and(|amount| amount.nano() == 0)
}

/// Whether a budget always forbids at least the disruptions of one that names no reasons.
fn is_zero_budget(budget: &Value) -> bool {
    let named = budget["reasons"].as_array();
    is_zero(&budget["nodes"])
        && budget["schedule"].is_null()
        && named
            .is_none_or(|named| DEFAULT_REASONS.iter().all(|reason| named.iter().any(|one| one == reason)))
}

/// The message of an object's Ready condition, if that is false.
#[must_use]
pub fn why_unready(object: &Value) -> Option<&str> {
    let mut conditions = object["status"]["conditions"].as_array()?.iter();
    conditions.find(|one| one["type"] == "Ready" && one["status"] == "False").map(|one| text(&one["message"]))
}

impl<'a> NodePool<'a> {
    /// Fields that are missing or have a wrong type count as empty.
    #[must_use]
    pub fn new(object: &'a Value) -> Self {
        Self(object)
    }

    /// The object.
    #[must_use]
    pub fn object(self) -> &'a Value {
        self.0
    }

    /// Its name.
    #[must_use]
    pub fn name(self) -> &'a str {
        text(&self.0["metadata"]["name"])
    }

    /// One of its annotations.
    #[must_use]
    pub fn annotation(self, key: &str) -> Option<&'a str> {
        self.0["metadata"]["annotations"][key].as_str()
    }

    /// Its node class.
    #[must_use]
    pub fn class(self) -> ClassRef<'a> {
        let class = &self.0["spec"]["template"]["spec"]["nodeClassRef"];
        ClassRef { group: text(&class["group"]), kind: text(&class["kind"]), name: text(&class["name"]) }
    }

    /// The name of the node class that it is in BigFleet.
    #[must_use]
    pub fn node_class(self, cluster_id: &str) -> String {
        format!("{cluster_id}.{}", self.name())
    }

    /// Its requirements, and one for each label of its template.
    #[must_use]
    pub fn requirements(self) -> Requirements {
        let template = &self.0["spec"]["template"];
        Requirements::new(&template["spec"]["requirements"]).with_labels(&template["metadata"]["labels"])
    }

    fn has_zero_limit(self) -> bool {
        is_zero(&self.0["spec"]["limits"]["cpu"])
    }

    fn budgets(self) -> &'a [Value] {
        self.0["spec"]["disruption"]["budgets"].as_array().map_or(&[], Vec::as_slice)
    }

    /// Whether Karpenter removes none of its nodes.
    #[must_use]
    pub fn has_zero_budget(self) -> bool {
        self.budgets().iter().any(is_zero_budget)
    }

    /// Whether it has one of the annotations of a takeover.
    #[must_use]
    pub fn is_annotated(self) -> bool {
        self.annotation(CLUSTER_ID).or(self.annotation(PARKED_FROM)).is_some()
    }

    /// Whether release 0.4.0 has taken it over, so that Karpenter never buys for it.
    #[must_use]
    pub fn is_parked(self) -> bool {
        self.is_annotated() && self.annotation(CLUSTER_ID) != Some(ANY_CLUSTER) && self.has_zero_limit()
    }

    /// # Errors
    /// Why it is not BigFleet's in the cluster with this id, and what to do.
    pub fn check_takeover(self, cluster_id: &str) -> Result<(), String> {
        let name = self.name();
        let remedy =
            format!("run `bigfleet migrate take-over {name}` or `bigfleet migrate give-back {name}`");
        match self.annotation(CLUSTER_ID) {
            None if self.is_parked() => Err(format!("NodePool {name} is parked and has no owner; {remedy}")),
            None => Err(format!("NodePool {name} is Karpenter's")),
            Some(other) if ![ANY_CLUSTER, cluster_id].contains(&other) => {
                Err(format!("NodePool {name} names the cluster {other}, but is in {cluster_id}; {remedy}"))
            }
            Some(_) if !self.has_zero_budget() => Err(format!(
                "NodePool {name} has no disruption budget of zero, so Karpenter manages it; {remedy}"
            )),
            Some(_) => self.check_spec(),
        }
    }

    /// # Errors
    /// Why its spec keeps BigFleet from managing it, and what to do.
    pub fn check_spec(self) -> Result<(), String> {
        let problem = if self.0["apiVersion"].as_str().is_some_and(|version| version != "karpenter.sh/v1") {
            "is not of karpenter.sh/v1; upgrade Karpenter to 1.0 or newer"
        } else if !self.0["spec"]["replicas"].is_null() {
            "has replicas, so Karpenter would delete the nodes that BigFleet adds; leave it to Karpenter"
        } else if !self.0["metadata"]["deletionTimestamp"].is_null() {
            "is being deleted"
        } else {
            return Ok(());
        };
        Err(format!("NodePool {} {problem}", self.name()))
    }

    /// [`Self::check_spec`] for a NodePool in a cluster, which also shows the version of Karpenter.
    ///
    /// # Errors
    /// The same, or the version is unknown.
    pub fn check(self) -> Result<(), String> {
        self.check_spec()?;
        let name = self.name();
        match self.annotation(HASH_VERSION) {
            Some(KNOWN_HASH_VERSION) => Ok(()),
            Some(other) => Err(format!(
                "NodePool {name} is of an unknown Karpenter version (its hash version is {other}, not \
                 {KNOWN_HASH_VERSION}); upgrade BigFleet, or leave the pool to Karpenter"
            )),
            None => Err(format!("Karpenter has not read NodePool {name} yet; check that it runs")),
        }
    }

    /// The object as it was before its takeover. A limit or budget that someone has changed since then stays.
    #[must_use]
    pub fn given_back(self) -> Value {
        let (mut object, mut budgets) = (self.0.clone(), self.budgets().to_vec());
        if self.is_annotated()
            && let Some(ours) = budgets.iter().rposition(is_zero_budget)
        {
            budgets.remove(ours);
            let saved = self.saved()["budgets"].as_array().cloned().unwrap_or_default();
            let budgets = [budgets, saved].into_iter().find(|all| !all.is_empty());
            set(&mut object, &["spec", "disruption", "budgets"], budgets.into());
        }
        if self.is_parked() && !self.saved().is_null() {
            set(&mut object, &["spec", "limits", "cpu"], self.saved()["cpu"].take());
        }
        for key in [CLUSTER_ID, PARKED_FROM] {
            set(&mut object, &["metadata", "annotations", key], Value::Null);
        }
        object
    }

    fn saved(self) -> Value {
        self.annotation(PARKED_FROM).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
    }

    /// The object, given to BigFleet.
    #[must_use]
    pub fn taken_over(self) -> Value {
        let mut object = self.given_back();
        set(&mut object, &["metadata", "annotations", CLUSTER_ID], ANY_CLUSTER.into());
        if object["spec"]["disruption"]["consolidateAfter"].is_null() {
            // Karpenter 1.14 and older require it beside budgets, and this is the default.
            set(&mut object, &["spec", "disruption", "consolidateAfter"], "0s".into());
        }
        let budgets =
            [NodePool(&object).budgets(), &[json!({"nodes": "0", "reasons": DEFAULT_REASONS})]].concat();
        set(&mut object, &["spec", "disruption", "budgets"], budgets.into());
        object
    }
}

/// Sets a field. Null removes it, and the objects that this leaves empty.
fn set(object: &mut Value, path: &[&str], value: Value) {
    let [field, rest @ ..] = path else { return *object = value };
    if !object.is_object() {
        *object = json!({});
    }
    set(&mut object[*field], rest, value);
    if let Some(members) = object.as_object_mut()
        && members.get(*field).is_some_and(|member| member.is_null() || *member == json!({}))
    {
        members.remove(*field);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pool(limits: Value, budgets: Value) -> Value {
        let mut object =
            json!({"metadata": {"name": "web"}, "spec": {"disruption": {"consolidateAfter": "1m"}}});
        set(&mut object, &["spec", "limits"], limits);
        set(&mut object, &["spec", "disruption", "budgets"], budgets);
        object
    }

    fn is_taken(object: &Value) -> bool {
        NodePool::new(object).check_takeover("prod").is_ok()
    }

    #[test]
    fn a_takeover_keeps_the_limits_and_budgets_and_can_be_repeated_and_undone() {
        let budgets = json!([{"nodes": "0", "schedule": "0 9 * * *", "duration": "8h"}, {"nodes": "20%"}]);
        let limits = json!({"cpu": 100, "memory": "1Ti"});
        let frozen = json!([{"nodes": "0"}]);
        for original in
            [pool(limits, budgets), pool(Value::Null, Value::Null), pool(json!({"cpu": 0}), frozen)]
        {
            let taken = NodePool::new(&original).taken_over();
            assert!(is_taken(&taken) && !is_taken(&original) && !NodePool::new(&taken).is_parked());
            assert_eq!(taken["spec"]["limits"], original["spec"]["limits"]);
            assert!(NodePool::new(&taken).budgets().starts_with(NodePool::new(&original).budgets()));
            assert_eq!(NodePool::new(&taken).taken_over(), taken);
            assert_eq!(NodePool::new(&taken).given_back(), original);
        }
    }

    /// What release 0.4.0 made of a pool with a limit of 100 CPUs and a budget of 20 %.
    fn parked() -> Value {
        let mut object = pool(json!({"cpu": "0"}), json!([{"nodes": "0", "reasons": DEFAULT_REASONS}]));
        let saved = r#"{"budgets":[{"nodes":"20%"}],"cpu":100}"#;
        object["metadata"]["annotations"] = json!({CLUSTER_ID: "prod", PARKED_FROM: saved});
        object
    }

    #[test]
    fn a_parked_pool_is_served_restored_and_moved_to_the_gate() {
        let (parked, original) = (parked(), pool(json!({"cpu": 100}), json!([{"nodes": "20%"}])));
        assert!(is_taken(&parked) && NodePool::new(&parked).is_parked());
        assert!(NodePool::new(&parked).check_takeover("dev").unwrap_err().contains("names the cluster prod"));
        assert_eq!(NodePool::new(&parked).given_back(), original);
        assert_eq!(NodePool::new(&parked).taken_over(), NodePool::new(&original).taken_over());
    }

    #[test]
    fn a_limit_that_was_set_after_the_parking_is_kept() {
        let mut parked = parked();
        parked["spec"]["limits"]["cpu"] = 50.into();
        assert!(is_taken(&parked) && !NodePool::new(&parked).is_parked());
        assert_eq!(NodePool::new(&parked).given_back(), pool(json!({"cpu": 50}), json!([{"nodes": "20%"}])));
    }

    #[test]
    fn a_budget_for_some_reasons_leaves_the_pool_to_karpenter() {
        let stops = |budget: Value| NodePool::new(&pool(Value::Null, json!([budget]))).has_zero_budget();
        assert!(!stops(json!({"nodes": "0", "reasons": ["Drifted", "Empty", "Unhealthy"]})));
        assert!(stops(json!({"nodes": "0", "reasons": ["Unhealthy", "Underutilized", "Drifted", "Empty"]})));
        assert!(stops(json!({"nodes": "0%"})));
    }

    #[test]
    fn static_pools_and_unknown_versions_are_named() {
        let mut object = pool(Value::Null, Value::Null);
        let problem = |object: &Value| NodePool::new(object).check().unwrap_err();
        assert!(problem(&object).contains("has not read NodePool web"));
        object["metadata"]["annotations"][HASH_VERSION] = "v4".into();
        assert!(problem(&object).contains("unknown Karpenter version"));
        object["spec"]["replicas"] = 2.into();
        assert!(problem(&object).contains("has replicas"));
    }
}
