//! One of Karpenter's NodePools, whether or not BigFleet has taken it over.

use bigfleet_catalogue::karpenter::{self, FALLBACK};
use bigfleet_types::{Quantity, Resources, Rounding, pool};
use serde_json::{Value, json};

use super::pool::CapacityPool;
use super::pool::karpenter::Conversion;

/// A NodePool as it is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodePool {
    /// Without the fields that change with each of its nodes.
    object: Value,
    /// The capacity of its claims, including those that have no Node yet.
    pub(crate) used: Resources,
    /// The number of those claims.
    pub(crate) claims: usize,
}

impl NodePool {
    /// Reads an object. Fields that are missing or have a wrong type count as empty.
    #[must_use]
    pub fn new(object: &Value) -> Self {
        let (metadata, status) = (&object["metadata"], &object["status"]);
        let amounts = status["resources"].as_object().into_iter().flatten();
        let amounts = amounts.filter_map(|(name, amount)| Some((name.as_str(), amount.as_str()?)));
        let used = Resources::parse(amounts, Rounding::Down).unwrap_or_default();
        let metadata = ["name", "labels", "annotations", "deletionTimestamp"]
            .map(|field| (field, metadata[field].clone()));
        let unready = karpenter::why_unready(object).map(|_| json!({"type": "Ready", "status": "False"}));
        Self {
            object: json!({"metadata": Value::from_iter(metadata), "spec": object["spec"], "status": {"conditions": [unready]}}),
            claims: usize::try_from(used.get(pool::NODES)).unwrap_or(0),
            used,
        }
    }

    pub(crate) fn view(&self) -> karpenter::NodePool<'_> {
        karpenter::NodePool::new(&self.object)
    }

    /// Whether nothing but its use differs.
    pub(crate) fn has_spec_of(&self, other: &Self) -> bool {
        self.object == other.object
    }

    /// Whether Karpenter must not buy for it even while BigFleet cannot.
    pub(crate) fn stays_held(&self) -> bool {
        self.object["metadata"]["labels"][FALLBACK] == "never"
    }

    /// Whether Karpenter tries it for pods. It does not if the pool is static, not Ready, being deleted or limited to zero.
    pub(crate) fn is_tried(&self) -> bool {
        let is_zero = |value: &Value| {
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            Quantity::parse(&text).map_or(0, Quantity::nano) == 0
        };
        let mut limits = self.object["spec"]["limits"].as_object().into_iter().flatten();
        // A limit of zero on a device only forbids those devices.
        !limits.any(|(name, limit)| !name.contains('/') && is_zero(limit))
            && karpenter::why_unready(&self.object).is_none()
            && self.view().check_spec().is_ok()
    }

    /// The pool with what decides Karpenter's choice for a pod.
    pub(crate) fn for_pods(&self) -> CapacityPool {
        let mut converted = Conversion::of(&self.object).object;
        let spec = ["template", "weight", "limits"].map(|field| (field, converted["spec"][field].take()));
        let spec = Value::from_iter(spec.into_iter().filter(|(_, value)| !value.is_null()));
        CapacityPool::new(&json!({"metadata": {"name": self.view().name()}, "spec": spec}))
    }

    /// The spec of its CapacityPool in the cluster with this id.
    pub(crate) fn converted_spec(&self, cluster_id: &str) -> Value {
        let mut conversion = Conversion::of(&self.view().given_back());
        conversion.require_node_class(&self.view().node_class(cluster_id));
        conversion.object["spec"].take()
    }
}
