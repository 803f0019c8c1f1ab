//! The labels of a new node: which are valid, and which a kubelet may set itself.

use sha2::{Digest as _, Sha256};

use std::collections::BTreeMap;

use bigfleet_types::{HostNotice, keys, provider};

use crate::objects::Node;

/// The maximum length of a DNS-1123 subdomain, in bytes.
const MAX_NAME: usize = 253;
/// The reserved keys that a kubelet may set, beside those under [`KUBELET_DOMAINS`].
const KUBELET_KEYS: [&str; 11] = [
    "kubernetes.io/hostname",
    "kubernetes.io/os",
    "kubernetes.io/arch",
    "beta.kubernetes.io/os",
    "beta.kubernetes.io/arch",
    "beta.kubernetes.io/instance-type",
    "node.kubernetes.io/instance-type",
    "topology.kubernetes.io/zone",
    "topology.kubernetes.io/region",
    "failure-domain.beta.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region",
];
const KUBELET_DOMAINS: [&str; 2] = ["kubelet.kubernetes.io", "node.kubernetes.io"];
const RESERVED_DOMAINS: [&str; 2] = ["kubernetes.io", "k8s.io"];
/// These labels attract control-plane pods, so they are never copied from a provider.
pub(crate) const CONTROL_PLANE_KEYS: [&str; 2] =
    ["node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master"];

/// The key and value of the label that names a machine on its Node.
pub(crate) type MachineLabel = (&'static str, String);

/// The label that names this machine. A hash has a key of its own, because older operators would take it for the
/// id of another machine.
pub(crate) fn of_machine(id: &str) -> MachineLabel {
    if is_label_value(id) {
        (keys::MACHINE_ID, id.to_owned())
    } else {
        (keys::MACHINE_HASH, keys::machine_hash(id))
    }
}

/// The label that names a node's machine, if it has one.
pub(crate) fn machine_label(node: &Node) -> Option<MachineLabel> {
    let of = |key| Some((key, node.labels.get(key).filter(|value| !value.is_empty())?.clone()));
    of(keys::MACHINE_ID).or_else(|| of(keys::MACHINE_HASH))
}

/// The provider of a machine with these labels.
pub(crate) fn provider(labels: &BTreeMap<String, String>) -> &str {
    labels.get(keys::PROVIDER).map_or(provider::DEFAULT, String::as_str)
}

/// What the platform does with the host of a machine with these labels.
pub(crate) fn host_notice(labels: &BTreeMap<String, String>) -> Option<HostNotice> {
    HostNotice::from_label(labels.get(keys::HOST_NOTICE)?)
}

/// The label whose value tells a machine's instance type from those of all providers.
pub(crate) fn type_key(labels: &BTreeMap<String, String>) -> &'static str {
    if labels.contains_key(keys::PROVIDER_TYPE) { keys::PROVIDER_TYPE } else { keys::INSTANCE_TYPE }
}

/// Whether Kubernetes accepts this label, or a taint with this key and value.
pub(crate) fn is_valid(key: &str, value: &str) -> bool {
    let is_key = match key.split_once('/') {
        Some((domain, name)) => is_subdomain(domain) && is_label_value(name),
        None => is_label_value(key),
    };
    is_key && (value.is_empty() || is_label_value(value))
}

/// Whether a kubelet may set this label. It refuses to start with any other in `--node-labels`.
pub(crate) fn is_set_by_kubelet(key: &str, value: &str) -> bool {
    let domain = key.split_once('/').map_or("", |(domain, _)| domain);
    let is_under = |parent: &&str| {
        domain.strip_suffix(*parent).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
    };
    let is_allowed = !RESERVED_DOMAINS.iter().any(is_under)
        || KUBELET_DOMAINS.iter().any(is_under)
        || KUBELET_KEYS.contains(&key);
    is_allowed && is_valid(key, value)
}

/// Whether the operator adds this label of a machine once its Node exists.
pub(crate) fn is_set_by_operator(key: &str, value: &str) -> bool {
    is_valid(key, value) && !is_set_by_kubelet(key, value) && !CONTROL_PLANE_KEYS.contains(&key)
}

/// Whether the text is a legal label value.
#[must_use]
pub fn is_label_value(text: &str) -> bool {
    let edges = |b: Option<&u8>| b.is_some_and(u8::is_ascii_alphanumeric);
    let bytes = text.as_bytes();
    text.len() <= 63
        && edges(bytes.first())
        && edges(bytes.last())
        && bytes.iter().all(|b| b.is_ascii_alphanumeric() || b"-_.".contains(b))
}

pub(crate) fn is_subdomain(text: &str) -> bool {
    let legal = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit();
    text.len() <= MAX_NAME
        && text.split('.').all(|part| {
            let bytes = part.as_bytes();
            bytes.first().is_some_and(|b| legal(*b))
                && bytes.last().is_some_and(|b| legal(*b))
                && bytes.iter().all(|b| legal(*b) || *b == b'-')
        })
}

/// Whether the node belongs to the control plane. Such a node is never drained.
pub(crate) fn is_control_plane(node: &Node) -> bool {
    CONTROL_PLANE_KEYS.iter().any(|key| node.labels.contains_key(*key))
}

/// The NodePool of a node that Karpenter has launched. BigFleet's other nodes have only the first of these labels.
pub(crate) fn node_pool(node: &Node) -> Option<&str> {
    let name = node.labels.get(keys::POOL_KARPENTER)?;
    node.labels.contains_key("karpenter.sh/registered").then_some(name)
}

/// The labels that every kubelet sets, with their usual values.
pub(crate) const KUBELET_LABELS: [(&str, &str); 4] = [
    ("kubernetes.io/os", "linux"),
    ("beta.kubernetes.io/os", "linux"),
    ("kubernetes.io/arch", "amd64"),
    ("beta.kubernetes.io/arch", "amd64"),
];

/// A fingerprint that is a valid label value.
pub(crate) fn short_hash(first: &str, second: &str) -> String {
    let digest = Sha256::new().chain_update(first).chain_update([0]).chain_update(second).finalize();
    digest.iter().take(8).map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_label_is_set_by_the_kubelet_the_operator_or_nobody() {
        for (key, value, expected) in [
            ("pool", "", (true, false)),
            ("example.com/pool", "a", (true, false)),
            ("notkubernetes.io/x", "a", (true, false)),
            ("topology.kubernetes.io/zone", "a", (true, false)),
            ("x.node.kubernetes.io/y", "a", (true, false)),
            ("topology.kubernetes.io/rack", "r1", (false, true)),
            ("node-role.kubernetes.io/worker", "", (false, true)),
            ("node-restriction.kubernetes.io/team", "a", (false, true)),
            ("topology.k8s.io/x", "a", (false, true)),
            ("node-role.kubernetes.io/control-plane", "", (false, false)),
            ("pool", "$(reboot)", (false, false)),
            ("a/b/c", "a", (false, false)),
            ("a,b", "a", (false, false)),
        ] {
            assert_eq!(
                (is_set_by_kubelet(key, value), is_set_by_operator(key, value)),
                expected,
                "{key}={value}"
            );
        }
    }
}
