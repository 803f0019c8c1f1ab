//! Object names, label keys and annotation keys that BigFleet uses.

use sha2::{Digest, Sha256};

pub use bigfleet_operator::core::names::{available_capacity, is_label_value, upcoming_node};

/// `CapacityRequest` label: the uid of its pod.
pub(crate) const OWNED_BY_POD: &str = "bigfleet.lucy.sh/owned-by-pod";
/// `CapacityRequest` annotation: a hash of the spec that the pod controller applied.
pub(crate) const SPEC_HASH: &str = "bigfleet.lucy.sh/spec-hash";
/// Pod annotation: `true` excludes the pod from the cluster's demand.
pub(crate) const IGNORE: &str = "bigfleet.lucy.sh/ignore";
/// Pod annotation: the cost of an interruption, in dollars.
pub(crate) const INTERRUPTION_PENALTY: &str = "bigfleet.lucy.sh/interruption-penalty";
/// Pod annotation: the cost of giving up the pod's machine, in dollars.
pub(crate) const RECLAMATION_PENALTY: &str = "bigfleet.lucy.sh/reclamation-penalty";
/// A label that no machine has.
///
/// A `CapacityRequest` requires it when it cannot express its pod's node affinity, so that plain roll-ups buy
/// nothing for the pod. Placement reads the affinity from the pod instead.
pub(crate) const NEEDS_PLACEMENT: &str = "bigfleet.lucy.sh/needs-placement";
/// Label of Nodes and UpcomingNodes: the machine's id, if it is a legal label value.
pub const MACHINE_ID: &str = "bigfleet.lucy.sh/machine-id";
/// The ConfigMap with the operator's state. `deploy/rbac/operator.yaml` repeats the name.
pub(crate) const STATE_CONFIG_MAP: &str = "bigfleet-operator-state";
/// AvailableCapacity annotation: the key that the name is a hash of.
pub(crate) const SUPERSEDES_KEY: &str = "bigfleet.lucy.sh/supersedes-key";
/// The label on objects that the operator manages.
pub(crate) const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
/// CapacityPool annotation: the chart has rendered the default pool without its initial limits, which the operator adds in
/// a new cluster.
pub(crate) const DEFAULT_POOL: &str = "bigfleet.lucy.sh/default-pool";

/// The maximum number of characters of a pod's name that appear in its request's name.
const KEPT: usize = 200;

/// The name of a pod's `CapacityRequest`. It is stable across retries, and differs for a new pod with the
/// same name.
#[must_use]
pub fn capacity_request(pod_name: &str, pod_uid: &str) -> String {
    let cut: String = pod_name.chars().take(KEPT).collect();
    let kept = cut.trim_end_matches(|c: char| !c.is_ascii_alphanumeric());
    format!("cr-pod-{kept}-{}", hex(pod_uid.as_bytes(), 5))
}

/// The first `bytes` bytes of the SHA-256 of `data`, in hex.
pub(crate) fn hex(data: &[u8], bytes: usize) -> String {
    hex::encode(&Sha256::digest(data)[..bytes])
}
