//! A pod controller that is down, the switch to `--pod-demand`, and its rollback.

use std::time::Duration;

use anyhow::Result;
use bigfleet_case_file::{Class, Count};
use serde_json::{Value, json};

use super::super::suite::deployment;
use super::super::world::{ensure, name};
use super::setup::Setup;
use super::testbed::Testbed;

const REQUESTS: &str = "/apis/bigfleet.lucy.sh/v1alpha1/capacityrequests";

pub(super) fn run(setup: &Setup<'_>) -> Result<String> {
    Testbed::new(setup, &["e2e"], &[Class::new(&json!({}))?])?.run(|bed| {
        bed.start(&[])?;
        bed.without("pod-controller-e2e", |bed| {
            let container = json!({"name": "c", "image": "app:1", "resources": {"requests": {"cpu": "7"}}});
            let web = deployment("default", "web", 2, &json!({"containers": [container]}));
            bed.clusters[0].kubectl().apply(&web.to_string())?;
            bed.until("a Warning on both pods, and a failed check", |bed| {
                let events = bed.clusters[0].events()?;
                let warned = events.iter().filter(|event| event["reason"] == "BigFleetNotReported");
                Ok(warned.count() == 2 && bed.ctl(&["doctor"]).is_err())
            })?;
            bed.kill_and_restart("operator", &["--pod-demand".to_owned()])?;
            bed.until("both pods to run", |bed| Ok(bed.clusters[0].running().count() == 2))?;
            let pod = format!("pod/{}", name(&bed.clusters[0].pods[0]));
            bed.until("`ctl explain` to name the pod's node", |bed| {
                let node = bed.clusters[0].pods[0]["spec"]["nodeName"].as_str().unwrap_or("no node");
                Ok(bed.ctl(&["explain", &pod]).is_ok_and(|text| text.contains(node)))
            })?;
            bed.ctl(&["doctor"])?;
            ensure(bed.clusters[0].api.list(REQUESTS)?.is_empty(), || "a CapacityRequest exists".to_owned())
        })?;
        bed.until("the pod controller's requests", |bed| Ok(bed.clusters[0].api.list(REQUESTS)?.len() == 2))?;
        check_counted_once(bed)?;
        bed.kill_and_restart("operator", &["--pod-demand=false".to_owned()])?;
        check_counted_once(bed)?;
        bed.check_rights()?;
        Ok("the missing pod controller was reported; each pod counted once".to_owned())
    })
}

fn check_counted_once(bed: &mut Testbed) -> Result<()> {
    bed.wait(Duration::from_secs(30))?;
    let state: Value = serde_json::from_str(&bed.ctl(&["export"])?)?;
    let needs = state["demand"][0]["rollup"]["needs"].as_array().cloned().unwrap_or_default();
    let figure = bed.figure(0)?;
    let is_right = needs.len() == 1 && needs[0]["aggregateResources"]["cpu"] == "14";
    ensure(
        is_right && (figure[Count::Running], figure[Count::Joins], figure[Count::Evictions]) == (2, 2, 0),
        || format!("expected one Need of 14 CPUs, on the same two machines: {figure}: {needs:?}"),
    )
}
