//! Adds the operator's taints to a bootstrap configuration, so that the Node registers with them.

use bigfleet_provider_kit::single_use::Taint;
use serde_json::{Value, json};

use crate::api::{items, text};
use crate::node_class::list;

const FLAG: &str = "register-with-taints";

/// The taints of `bootstrap.tmpl`, which has one on each line. Other bootstrap data has none.
pub(crate) fn read(blob: &[u8]) -> Vec<Taint> {
    blob.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok()).collect()
}

/// Changes only a KubeadmConfig, because other bootstrap providers have other fields.
pub(crate) fn add(config: &mut Value, taints: &[Taint]) {
    if taints.is_empty() || config["kind"] != "KubeadmConfig" {
        return;
    }
    // The API server rejects a Node with two taints of the same key and effect.
    let is_other = |key: &str, effect: &str| !taints.iter().any(|it| it.key == key && it.effect == effect);
    let node = &mut config["spec"]["joinConfiguration"]["nodeRegistration"];
    let own = items(&node["taints"]).filter(|it| is_other(text(&it["key"]), text(&it["effect"]))).cloned();
    let added = taints.iter().map(|it| json!({"key": it.key, "value": it.value, "effect": it.effect}));
    node["taints"] = own.chain(added).collect();

    // This argument overrides the list. The arguments are a map in v1beta1.
    let flag = match node.get_mut("kubeletExtraArgs") {
        Some(Value::Array(all)) => all.iter_mut().rfind(|it| it["name"] == FLAG).map(|it| &mut it["value"]),
        all => all.and_then(|all| all.get_mut(FLAG)),
    };
    if let Some(flag) = flag {
        let own = list(text(flag)).filter(|it| {
            let (rest, effect) = it.rsplit_once(':').unwrap_or_default();
            is_other(rest.split('=').next().unwrap_or_default(), effect)
        });
        let added = taints.iter().map(|it| format!("{}={}:{}", it.key, it.value, it.effect));
        *flag = json!(Vec::from_iter(own.map(str::to_owned).chain(added)).join(","));
    }
}
