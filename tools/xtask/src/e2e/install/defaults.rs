//! Checks that every way of installing the operator has the same defaults, and the same bound.

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::super::world::{ensure, name};
use super::charts::{OPERATOR, STACK};
use super::rendering::{has, render};
use super::{IMAGE, Installation, NAMESPACE};

const REQUIRED: &str = "--set=clusterID=a,shardAddress=s:1";
const POOL_FILE: &str = "--default-pool-file=/etc/bigfleet/default-pool/pool.json";

/// The operator's flags for pod demand, steering and pools.
fn feature_flags(objects: &[Value]) -> Result<Vec<&str>> {
    let operator = objects.iter().find(|object| object["kind"] == "Deployment" && name(object) == OPERATOR);
    let args = operator.context("there is no operator")?["spec"]["template"]["spec"]["containers"][0]["args"]
        .as_array();
    let is_feature = |arg: &&str| {
        ["--pod-demand", "--steering", "--pools", "--default-pool"].iter().any(|flag| arg.starts_with(flag))
    };
    Ok(args.into_iter().flatten().filter_map(Value::as_str).filter(is_feature).collect())
}

pub(super) fn check_flags(it: &mut Installation) -> Result<()> {
    let defaults = ["--pod-demand", POOL_FILE, "--steering=true"];
    let without_pool = ["--pod-demand", "--pools=required", "--default-pool=false", "--steering=true"];
    let cases: [(&[&str], &[&str]); 9] = [
        (&[STACK, IMAGE], &defaults),
        (&[OPERATOR, REQUIRED], &defaults),
        (&[OPERATOR, REQUIRED, "--is-upgrade"], &defaults),
        (&[OPERATOR, REQUIRED, "--set=rbac.create=false"], &["--pod-demand", POOL_FILE]),
        (
            &[OPERATOR, REQUIRED, "--set=podDemand=false,steering=false"],
            &[POOL_FILE, "--pod-demand=false", "--steering=false"],
        ),
        (&[OPERATOR, REQUIRED, "--set=extraArgs={--rollup-mode=aggregate}"], &["--default-pool=false"]),
        (
            &[OPERATOR, REQUIRED, "--set=pools=off"],
            &["--pod-demand", "--pools=off", "--default-pool=false", "--steering=true"],
        ),
        (&[OPERATOR, REQUIRED, "--set=bootstrap.distribution=karpenter"], &without_pool),
        (&[OPERATOR, REQUIRED, "--set=pools=required,defaultPool.create=false"], &without_pool),
    ];
    for (args, expected) in cases {
        let objects = render(it, args)?;
        let flags = feature_flags(&objects)?;
        ensure(flags == expected, || format!("with {args:?}, the operator has {flags:?}"))?;
        // It would also appear in an upgraded cluster.
        ensure(objects.iter().all(|object| object["kind"] != "CapacityPool"), || {
            format!("{args:?} renders a pool")
        })?;
    }
    Ok(())
}

/// Applies the operator's chart again and again as Argo CD does, first with a pool of its own and then without.
pub(super) fn apply_rendered(it: &mut Installation) -> Result<()> {
    let values = "--set=tls.enabled=false,extraArgs={--leader-elect=false}";
    for create in ["--set=defaultPool.create=true", "--set=defaultPool.create=auto"] {
        let manifests = it.helm.run(&["template", OPERATOR, OPERATOR, IMAGE, REQUIRED, values, create])?;
        let apply = |it: &Installation| it.kubectl.call(&["apply", "--server-side", "-f", "-"], &manifests);
        let is_limited = |it: &Installation| {
            let pool = it.kubectl.get(&["capacitypool", "default"])?;
            has("the default pool", &pool, &json!({"/spec/limits": {"nodes": "100", "cpu": "1000"}}))
        };
        // A pool can be applied only after its definition.
        it.until("the manifests to apply", apply)?;
        it.until("the default pool to have its limits", is_limited)?;
        apply(it)?;
        is_limited(it)?;
        it.kubectl.call(&["delete", "--ignore-not-found", "-f", "-"], &manifests)?;
        it.until("the operator to end", |it| it.pods.ready(0))?;
        it.kubectl.run(&[
            "delete",
            "--ignore-not-found",
            "-n",
            NAMESPACE,
            "configmap/bigfleet-operator-state",
        ])?;
    }
    Ok(())
}
