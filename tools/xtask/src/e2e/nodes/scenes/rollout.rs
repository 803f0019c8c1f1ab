//! A change of the kubelet's configuration replaces every node while a service is in use.

use anyhow::{Result, anyhow};
use bigfleet_harness::http;
use serde_json::{Value, json};

use crate::e2e::nodes::app::App;
use crate::e2e::nodes::backend::Catalogue;
use crate::e2e::nodes::host::Host;
use crate::e2e::nodes::lab::{Final, Lab};
use crate::e2e::watch::condition;
use crate::e2e::world::ensure;

const REPLICAS: usize = 3;
const PORT: u16 = 8080;
const FLAGS: [&str; 1] = ["--disruption-file=disruption.yaml"];

pub(super) fn kubelet_flag(lab: &mut Lab) -> Result<()> {
    std::fs::write(lab.folder.join("disruption.yaml"), "drift: true\n")?;
    lab.start_with(&Catalogue { slots: 2 * REPLICAS, ..Catalogue::default() }, &["a"], &FLAGS)?;
    // Pods have no routes, so they use their host's address. Each serves on for its grace period.
    let web = App::new("web")
        .memory("3Gi")
        .script(&format!("echo hello >/tmp/index.html; exec httpd -f -p {PORT} -h /tmp"))
        .container("readinessProbe", json!({"tcpSocket": {"port": PORT}, "periodSeconds": 2}))
        .pod("hostNetwork", json!(true))
        .pod("terminationGracePeriodSeconds", json!(5));
    lab.a().create(&web)?;
    lab.a().scale("web", REPLICAS)?;
    lab.until("three replicas answer", |lab| request_all(lab, REPLICAS))?;

    let (old, mut requests) = (Vec::from_iter(Host::existing(&lab.folder)), 0);
    let flag = "kubeletExtraArgs:\n    - {name: max-pods, value: '50'}";
    lab.change_template(|text| text.replace("kubeletExtraArgs:", flag), &FLAGS)?;
    for left in (0..REPLICAS).rev() {
        lab.until("an old host is deleted, while at least two replicas answer every request", |lab| {
            requests +=
                request_all(lab, REPLICAS - 1).map_err(|error| anyhow!(Final(format!("{error:#}"))))?;
            ensure(old.iter().filter(|host| host.exists()).count() <= left, || "it still exists".to_owned())
        })?;
    }
    lab.until(&format!("after {requests} requests, three replicas answer"), |lab| {
        request_all(lab, REPLICAS)
    })?;
    lab.until("every kubelet has the new flag", |lab| {
        let pods =
            Value::from_iter(lab.a().nodes()?.iter().map(|node| node["status"]["capacity"]["pods"].clone()));
        ensure(pods == Value::from(["50"; REPLICAS]), || format!("the Nodes hold {pods} pods"))
    })?;
    lab.check("each node was replaced once", |lab| lab.operations(&[("create", 2 * REPLICAS)]));
    Ok(())
}

/// Sends a request to each pod that a Service would route to, and returns their number.
fn request_all(lab: &Lab, least: usize) -> Result<usize> {
    let mut pods = lab.a().api.list("/api/v1/namespaces/default/pods")?;
    pods.retain(|pod| {
        condition(pod, "Ready") == Some("True") && pod["metadata"]["deletionTimestamp"].is_null()
    });
    ensure(pods.len() >= least, || format!("{} replicas are Ready", pods.len()))?;
    for pod in &pods {
        let answer =
            http::get(&format!("{}:{PORT}", pod["status"]["podIP"].as_str().unwrap_or_default()), "/")?;
        ensure(answer == "hello\n", || format!("a replica answers {answer:?}"))?;
    }
    Ok(pods.len())
}
