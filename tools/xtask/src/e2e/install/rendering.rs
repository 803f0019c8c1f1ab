//! Checks what the charts render: the common values, and that an upgrade changes nothing that matters.

use std::process::Command;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::super::world::{ensure, name};
use super::Installation;
use super::charts::{BARE_METAL, DASHBOARD, KARPENTER, OPERATOR, POD_CONTROLLER, SERVERS, STACK, directory};
use crate::workspace;

/// Each chart, the values that make it render all its workloads, and their number.
const CHARTS: [(&str, &str, usize); 7] = [
    (SERVERS, "fakecloud.enabled=true,podMonitor.enabled=true,tls.certManager.enabled=true", 3),
    (OPERATOR, "clusterID=a,shardAddress=s:1,bootstrapTemplate=t,bootstrap.mintTokens=true", 1),
    (POD_CONTROLLER, "replicas=2", 1),
    (DASHBOARD, "ingress.enabled=true,ingress.host=h", 1),
    (KARPENTER, "clusterID=a", 1),
    (BARE_METAL, "inventory.hooks.boot.command=c,inventory.machines[0].id=m", 1),
    (STACK, "coordinator.enabled=true,operator.bootstrap.distribution=kubeadm", 6),
];

/// What `e2e/charts/common-values.yaml` must give every pod.
fn expected_in_pods() -> Value {
    let terms =
        "/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms";
    json!({
        "/metadata/labels/team": "platform",
        "/metadata/labels/tier": "one",
        "/metadata/annotations/note": "text",
        "/spec/imagePullSecrets": [{"name": "shared"}, {"name": "own"}],
        "/spec/securityContext/runAsUser": 1000,
        "/spec/securityContext/runAsNonRoot": true,
        "/spec/nodeSelector/pool": "system",
        "/spec/tolerations": [{"key": "system", "operator": "Exists"}, {"key": "CriticalAddonsOnly", "operator": "Exists"}],
        (format!("{terms}/1/matchExpressions/0/key")): "b",
        (format!("{terms}/1/matchExpressions/1")): {"key": "bigfleet.lucy.sh/machine-id", "operator": "DoesNotExist"},
        "/spec/topologySpreadConstraints/0/topologyKey": "rack",
        "/spec/terminationGracePeriodSeconds": 45,
        "/spec/volumes/0/name": "extra",
        "/spec/initContainers/0/name": "init",
        "/spec/containers/1/name": "side",
        "/spec/containers/0/image": format!("r/b:t@sha256:{}", "0123456789abcdef".repeat(4)),
        "/spec/containers/0/env/1/name": "A",
        "/spec/containers/0/envFrom/0/configMapRef/name": "c",
        "/spec/containers/0/securityContext/readOnlyRootFilesystem": false,
        "/spec/containers/0/readinessProbe/periodSeconds": 7,
    })
}

pub(super) fn render(it: &Installation, args: &[&str]) -> Result<Vec<Value>> {
    let text = it.helm.run(&[&["template", "release"], args].concat())?;
    let documents: Vec<Value> = serde_saphyr::from_multiple(&text)?;
    Ok(documents.into_iter().filter(Value::is_object).collect())
}

/// Fails unless the object has each expected value at its JSON pointer.
pub(super) fn has(what: &str, object: &Value, expected: &Value) -> Result<()> {
    expected.as_object().into_iter().flatten().try_for_each(|(pointer, value)| {
        let found = object.pointer(pointer).unwrap_or(&Value::Null);
        ensure(found == value, || format!("{what} has {found} at {pointer}, not {value}"))
    })
}

pub(super) fn check_common_values(it: &mut Installation) -> Result<()> {
    let file = format!("--values={}", workspace::root().join("e2e/charts/common-values.yaml").display());
    for (chart, values, workloads) in CHARTS {
        let objects = render(it, &[chart, &file, "--set", values])?;
        let pods = Vec::from_iter(objects.iter().filter(|object| object["spec"]["template"].is_object()));
        ensure(pods.len() == workloads, || format!("{chart} renders {} workloads", pods.len()))?;
        for object in &objects {
            let what = format!("{} {} of {chart}", object["kind"], name(object));
            has(
                &what,
                &object["metadata"],
                &json!({"/labels/team": "platform", "/annotations/owner": "platform"}),
            )?;
            let is_renamed = name(object).starts_with("full") || object["kind"] == "CustomResourceDefinition";
            ensure(is_renamed, || format!("{what} ignores fullnameOverride"))?;
        }
        for workload in pods {
            let (what, pod) = (format!("{} of {chart}", name(workload)), &workload["spec"]["template"]);
            has(&what, pod, &expected_in_pods())?;
            let selected = &workload["spec"]["selector"]["matchLabels"]["app.kubernetes.io/name"];
            ensure(selected.to_string().starts_with("\"short"), || format!("{what} ignores nameOverride"))?;
            has(&what, pod, &json!({"/metadata/labels/app.kubernetes.io~1name": selected}))?;
            let mounts = pod["spec"]["containers"][0]["volumeMounts"].to_string();
            ensure(mounts.contains("\"/extra\""), || format!("{what} mounts {mounts}"))?;
            let account = objects.iter().find(|object| {
                object["kind"] == "ServiceAccount" && pod["spec"]["serviceAccountName"] == name(object)
            });
            let account = account.with_context(|| format!("{what} has no service account"))?;
            has(&what, account, &json!({"/metadata/annotations/role": "r"}))?;
        }
        let disabled = render(it, &[chart, "--set=enabled=false"])?;
        ensure(disabled.is_empty(), || format!("{chart} renders objects although it is not enabled"))?;
    }
    Ok(())
}

/// With the present defaults, and with the released ones in their place, as under `--reuse-values`.
pub(super) fn check_upgrade(it: &mut Installation) -> Result<()> {
    let text = std::fs::read_to_string(workspace::root().join("e2e/charts/released.yaml"))?;
    // The default tag follows the chart's version.
    let text = text.replace("bigfleet:v0.1.0", concat!("bigfleet:v", env!("CARGO_PKG_VERSION")));
    let released: serde_json::Map<String, Value> = serde_saphyr::from_str(&text)?;
    for (chart, released) in released {
        let copy = it.folder.join(format!("reused-{chart}"));
        workspace::output(Command::new("cp").arg("-rL").arg(directory().join(&chart)).arg(&copy))?;
        std::fs::write(copy.join("values.yaml"), released["defaults"].to_string())?;
        let values = released["set"].as_str().unwrap_or_default();
        // These are the defaults that an upgrade changes, as the changelog says.
        let kept = if chart == OPERATOR {
            "steering=false,podDemand=false,defaultPool.create=false"
        } else {
            values
        };
        let objects = render(it, &[&chart, "--is-upgrade", "--set", values, "--set", kept])?;
        let reused = render(it, &[&copy.to_string_lossy(), "--is-upgrade", "--set", values])?;
        ensure(objects == reused, || format!("{chart} renders something else with --reuse-values"))?;
        for (key, expected) in released["objects"].as_object().context("there are no objects")? {
            let (kind, wanted) = key.split_once('/').context("a key is not KIND/NAME")?;
            let object = objects.iter().find(|object| object["kind"] == kind && name(object) == wanted);
            let object = object.with_context(|| format!("{chart} no longer renders {key}"))?;
            has(key, object, expected)?;
            has(key, object, &json!({"/spec/template/spec/affinity": null}))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn whole_schema(chart: &str) -> Value {
        serde_json::from_slice(&std::fs::read(directory().join(chart).join("values.schema.json")).unwrap())
            .unwrap()
    }

    fn schema(chart: &str) -> serde_json::Map<String, Value> {
        whole_schema(chart)["properties"].as_object().unwrap().clone()
    }

    /// Whether `schema`, a part of `whole`, describes the value at a path such as `a.*.b[].c`.
    fn describes(whole: &Value, schema: &Value, path: &str) -> bool {
        let referred = schema["$ref"].as_str().and_then(|to| whole.pointer(to.strip_prefix('#')?));
        let options = ["allOf", "anyOf", "oneOf"].into_iter().filter_map(|key| schema[key].as_array());
        let fields = schema["properties"].as_object().into_iter().flatten();
        let mut steps = fields
            .map(|(key, inner)| (format!(".{key}"), inner))
            .chain([("[]".to_owned(), &schema["items"]), (".*".to_owned(), &schema["additionalProperties"])]);
        path.is_empty()
            || options.flatten().chain(referred).any(|option| describes(whole, option, path))
            || steps.any(|(step, inner)| {
                !inner.is_null() && path.strip_prefix(&step).is_some_and(|rest| describes(whole, inner, rest))
            })
    }

    #[test]
    fn every_released_value_is_still_in_its_schema() {
        let list = std::fs::read_to_string(workspace::root().join("e2e/charts/released-values.txt")).unwrap();
        let is_kept = |line: &str| {
            let (chart, path) = line.split_once(' ').unwrap();
            let schema = whole_schema(chart);
            describes(&schema, &schema, &format!(".{path}"))
        };
        assert_eq!(Vec::from_iter(list.lines().filter(|line| !is_kept(line))), [""; 0]);
        assert!(!is_kept("bigfleet shard.policy.clusters.*.ceiling"));
    }

    /// Helm's schemas cannot refer to another file.
    #[test]
    fn the_schemas_agree_on_the_values_that_they_share() {
        let (servers, stack) = (schema(SERVERS), schema(STACK));
        for (key, value) in &servers {
            assert_eq!(stack.get(key), Some(value), "{key} of {STACK}");
        }
        let is_own =
            |key: &str| ["tls", "rbac", "networkPolicy", "serviceAccount", "prometheusRule"].contains(&key);
        let is_program =
            |key: &str| ["shard", "coordinator", "fakecloud", "grafanaDashboards"].contains(&key);
        for chart in [OPERATOR, POD_CONTROLLER, DASHBOARD, KARPENTER, BARE_METAL] {
            for (key, value) in servers.iter().filter(|(key, _)| !is_own(key) && !is_program(key)) {
                assert_eq!(schema(chart).get(key), Some(value), "{key} of {chart}");
            }
        }
    }

    #[test]
    fn the_stack_renders_every_template_of_its_subcharts() {
        for (chart, file) in [
            (SERVERS, "bigfleet"),
            (OPERATOR, "operator"),
            (DASHBOARD, "dashboard"),
            (KARPENTER, "karpenter-provider"),
        ] {
            let list =
                std::fs::read_to_string(directory().join(format!("{STACK}/templates/{file}.yaml"))).unwrap();
            for entry in std::fs::read_dir(directory().join(chart).join("templates")).unwrap() {
                if let Some(template) = entry.unwrap().file_name().to_str().unwrap().strip_suffix(".yaml") {
                    assert!(list.contains(&format!("{template:?}")), "{template} of {chart}");
                }
            }
        }
    }
}
