//! Karpenter's NodePools: which machines they allow, and how they are parked.
//!
//! A *parked* NodePool has a CPU limit and a disruption budget of zero, so Karpenter neither buys nor removes its nodes.
//! It still launches and terminates the NodeClaims that someone else creates and deletes.

mod requirements;

use bigfleet_types::Quantity;
use serde_json::{Value, json};

pub use crate::list::{AUTO_MODE_PREFIX, AWS_PREFIX};
pub use requirements::{Requirement, Requirements};

/// The annotation by which a parked NodePool is given to BigFleet. Its value is the id of the cluster.
pub const CLUSTER_ID: &str = "bigfleet.lucy.sh/cluster-id";
/// The annotation that keeps, in JSON, the CPU limit and the budgets that a NodePool had before it was parked.
pub const PARKED_FROM: &str = "bigfleet.lucy.sh/parked-from";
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
        self.kind == "EC2NodeClass" || self.is_auto_mode()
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

/// Whether a budget applies at least to the reasons of one that names none.
fn has_default_reasons(budget: &Value) -> bool {
    let named = budget["reasons"].as_array();
    named.is_none_or(|named| DEFAULT_REASONS.iter().all(|reason| named.iter().any(|one| one == reason)))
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

    fn has_zero_budget(self) -> bool {
        let mut budgets = self.0["spec"]["disruption"]["budgets"].as_array().into_iter().flatten();
        budgets.any(|one| is_zero(&one["nodes"]) && one["schedule"].is_null() && has_default_reasons(one))
    }

    /// Whether Karpenter neither buys nor removes its nodes.
    #[must_use]
    pub fn is_parked(self) -> bool {
        self.has_zero_limit() && self.has_zero_budget()
    }

    /// # Errors
    /// Why its spec keeps BigFleet from managing it, even if it is parked, and what to do.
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

    /// The object as it was before it was parked. A limit or budget that someone has changed since then stays.
    #[must_use]
    pub fn unparked(self) -> Value {
        let mut object = self.0.clone();
        let saved = self.annotation(PARKED_FROM).and_then(|text| serde_json::from_str::<Value>(text).ok());
        if let Some(saved) = saved {
            if self.has_zero_limit() {
                set(&mut object, &["spec", "limits", "cpu"], saved["cpu"].clone());
            }
            if self.has_zero_budget() {
                set(&mut object, &["spec", "disruption", "budgets"], saved["budgets"].clone());
            }
        }
        for key in [CLUSTER_ID, PARKED_FROM] {
            set(&mut object, &["metadata", "annotations", key], Value::Null);
        }
        object
    }

    /// The object, parked and given to BigFleet.
    #[must_use]
    pub fn parked(self, cluster_id: &str) -> Value {
        let mut object = self.unparked();
        let spec = &object["spec"];
        let saved = json!({"cpu": spec["limits"]["cpu"], "budgets": spec["disruption"]["budgets"]});
        set(&mut object, &["metadata", "annotations", PARKED_FROM], saved.to_string().into());
        set(&mut object, &["metadata", "annotations", CLUSTER_ID], cluster_id.into());
        set(&mut object, &["spec", "limits", "cpu"], "0".into());
        if object["spec"]["disruption"]["consolidateAfter"].is_null() {
            // Karpenter 1.14 and older require it beside budgets, and this is the default.
            set(&mut object, &["spec", "disruption", "consolidateAfter"], "0s".into());
        }
        let budgets = json!([{"nodes": "0", "reasons": DEFAULT_REASONS}]);
        set(&mut object, &["spec", "disruption", "budgets"], budgets);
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

    #[test]
    fn parking_can_be_repeated_and_undone() {
        let budgets = json!([{"nodes": "0", "schedule": "0 9 * * *", "duration": "8h"}, {"nodes": "20%"}]);
        for original in [pool(json!({"cpu": 100, "memory": "1Ti"}), budgets), pool(Value::Null, Value::Null)]
        {
            assert!(!NodePool::new(&original).is_parked());
            let parked = NodePool::new(&original).parked("prod");
            assert!(NodePool::new(&parked).is_parked());
            assert_eq!(NodePool::new(&parked).parked("prod"), parked);
            assert_eq!(NodePool::new(&parked).unparked(), original);
        }
    }

    #[test]
    fn a_pool_stays_parked_when_the_api_server_adds_the_default_reasons() {
        let original = pool(json!({"cpu": 100}), json!([{"nodes": "20%"}]));
        let parked = NodePool::new(&original).parked("prod");
        let mut stored = parked.clone();
        stored["spec"]["disruption"]["budgets"][0]["reasons"] = json!(["Empty", "Drifted", "Underutilized"]);
        assert!(NodePool::new(&stored).is_parked());
        assert_eq!(NodePool::new(&stored).unparked(), original);
        // Otherwise a repeated takeover and a GitOps tool would each see a difference.
        assert_eq!(stored, parked);
    }

    #[test]
    fn a_limit_that_was_set_after_the_parking_is_kept() {
        let mut parked = NodePool::new(&pool(json!({"cpu": 100}), Value::Null)).parked("prod");
        parked["spec"]["limits"]["cpu"] = 50.into();
        assert!(!NodePool::new(&parked).is_parked());
        assert_eq!(NodePool::new(&parked).unparked(), pool(json!({"cpu": 50}), Value::Null));
    }

    #[test]
    fn a_budget_for_some_reasons_does_not_park() {
        let parks = |reasons: Value| {
            NodePool::new(&pool(json!({"cpu": "0"}), json!([{"nodes": "0", "reasons": reasons}]))).is_parked()
        };
        assert!(!parks(json!(["Drifted"])));
        assert!(!parks(json!(["Drifted", "Empty", "Unhealthy"])));
        assert!(parks(json!(["Unhealthy", "Underutilized", "Drifted", "Empty"])));
        assert!(NodePool::new(&pool(json!({"cpu": 0}), json!([{"nodes": "0%"}]))).is_parked());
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
