//! Combines the taints of a launch template with the operator's.
//!
//! nodeadm replaces a list when it merges NodeConfigs, and the kubelet's last `--register-with-taints` replaces both
//! earlier ones and that list. So only a further NodeConfig with all taints keeps those of both.

use bigfleet_input::Limits;
use bigfleet_provider_kit::single_use::Taint;
use serde_json::{Value, json};

const MEDIA_TYPE: &str = "application/node.eks.aws";
const FLAG: &str = "--register-with-taints";

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The kubelet's settings in a MIME part, if it is a NodeConfig in plain text.
fn kubelet(part: &str) -> Option<Value> {
    let part = part.replace("\r\n", "\n");
    let (_, body) = part.split_once("\n\n").filter(|(headers, _)| headers.contains(MEDIA_TYPE))?;
    bigfleet_input::manifests(body, Limits::MANIFEST).ok()?.first()?.pointer("/spec/kubelet").cloned()
}

/// The taints that a node would get from `parts` alone, and whether they come from the flag.
fn registered(parts: &[String]) -> (Vec<Taint>, bool) {
    let all = Vec::from_iter(parts.iter().filter_map(|part| kubelet(part)));
    let flags = all.iter().flat_map(|it| items(&it["flags"])).filter_map(Value::as_str);
    let flags = Vec::from_iter(flags).join(" ");
    if let Some((_, rest)) = flags.rsplit_once(FLAG) {
        let list = rest.get(1..).and_then(|it| it.split(' ').next()).unwrap_or_default();
        let taint = |text: &str| {
            let (rest, effect) = text.rsplit_once(':')?;
            let (key, value) = rest.split_once('=').unwrap_or((rest, ""));
            Some(Taint { key: key.to_owned(), value: value.to_owned(), effect: effect.to_owned() })
        };
        return (list.trim_matches(['"', '\'']).split(',').filter_map(taint).collect(), true);
    }
    let taint = |it: &Value| {
        let [key, value, effect] =
            ["key", "value", "effect"].map(|field| it[field].as_str().unwrap_or_default().to_owned());
        Taint { key, value, effect }
    };
    let list = all.iter().map(|it| &it["config"]["registerWithTaints"]).rfind(|it| it.is_array());
    (list.into_iter().flat_map(items).map(taint).collect(), false)
}

/// A last MIME part with the taints of both, unless nodeadm's own merge already gives that.
pub(crate) fn combined(template: &[String], bootstrap: &[String]) -> Option<String> {
    let ((mut taints, has_flag), (own, has_own_flag)) = (registered(template), registered(bootstrap));
    if own.is_empty() || (taints.is_empty() && !has_flag) {
        return None;
    }
    // The API server rejects a Node with two taints of the same key and effect.
    taints.retain(|it| !own.iter().any(|own| own.key == it.key && own.effect == it.effect));
    taints.extend(own);
    let kubelet = if has_flag || has_own_flag {
        let list = taints.iter().map(|it| format!("{}={}:{}", it.key, it.value, it.effect));
        json!({"flags": [format!("{FLAG}={}", Vec::from_iter(list).join(","))]})
    } else {
        let list = taints.iter().map(|it| json!({"key": it.key, "value": it.value, "effect": it.effect}));
        json!({"config": {"registerWithTaints": Vec::from_iter(list)}})
    };
    let config =
        json!({"apiVersion": "node.eks.aws/v1alpha1", "kind": "NodeConfig", "spec": {"kubelet": kubelet}});
    Some(format!("Content-Type: {MEDIA_TYPE}\n\n{config}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::user_data::{merge, parts};

    const POOL: &str = r#"config: {registerWithTaints: [{key: "team", value: "web", effect: "NoSchedule"}]}"#;

    /// The kubelet's settings in the part that a launch adds to these two.
    fn added(template: &str, bootstrap: &str) -> Option<Value> {
        let [template, bootstrap] = [template, bootstrap].map(|kubelet| {
            format!("---\r\napiVersion: node.eks.aws/v1alpha1\nkind: NodeConfig\nspec:\n  kubelet:\n    {kubelet}\n")
        });
        let merged = merge(&parts(template.as_bytes()).unwrap(), bootstrap.as_bytes()).unwrap();
        parts(&merged).unwrap().get(2).map(|part| kubelet(part).unwrap())
    }

    #[test]
    fn a_pools_taints_do_not_erase_the_launch_templates() {
        let template = "config: {registerWithTaints: [{key: cni, effect: NoExecute}, {key: team, value: db, effect: NoSchedule}]}";
        let all = json!([
            {"key": "cni", "value": "", "effect": "NoExecute"},
            {"key": "team", "value": "web", "effect": "NoSchedule"},
        ]);
        assert_eq!(added(template, POOL), Some(json!({"config": {"registerWithTaints": all}})));
    }

    #[test]
    fn a_flag_in_the_launch_template_does_not_erase_a_pools_taints() {
        for flags in [
            "[--register-with-taints=old:NoSchedule, --register-with-taints=cni=true:NoExecute, --v=2]",
            r#"['--register-with-taints "cni=true:NoExecute" --v=2']"#,
        ] {
            let expected =
                json!({"flags": ["--register-with-taints=cni=true:NoExecute,team=web:NoSchedule"]});
            assert_eq!(added(&format!("flags: {flags}"), POOL), Some(expected));
        }
    }

    #[test]
    fn nothing_is_added_unless_both_have_taints() {
        for (template, bootstrap) in
            [("flags: [--v=2]", POOL), (POOL, "flags: [--v=2]"), ("{unreadable", POOL)]
        {
            assert_eq!(added(template, bootstrap), None);
        }
    }
}
