//! Scenes in which nothing fails: hosts join, are drained, leave and return.

use anyhow::{Context, Result};
use serde_json::json;

use crate::e2e::nodes::app::App;
use crate::e2e::nodes::backend::Catalogue;
use crate::e2e::nodes::host::Host;
use crate::e2e::nodes::lab::Lab;
use crate::e2e::world::ensure;

/// The start of a machine id of the public Hetzner provider.
pub(super) const HETZNER_PREFIX: &str = "hetzner-nbg1/OnDemand/cx22/nbg1/";
const EXCLUDED: &str = "node.kubernetes.io/exclude-from-external-load-balancers";

/// Creates `app`, whose name must be `web`, in the first cluster. Returns the host on which it comes to run.
pub(super) fn run_web(lab: &mut Lab, app: &App) -> Result<Host> {
    lab.a().create(app)?;
    lab.until("a Pending pod gets a host and runs", |lab| lab.host_of(lab.a(), "web"))
}

/// Removes the pod of `web`, and waits until its machine is Idle.
pub(super) fn leave(lab: &mut Lab) -> Result<()> {
    lab.a().scale("web", 0)?;
    lab.until("the machine becomes Idle when its pod is gone", |lab| lab.machine_in("Idle").map(drop))
}

pub(super) fn join(lab: &mut Lab) -> Result<()> {
    let selected = json!({"node-restriction.kubernetes.io/team": "x"});
    let mut labels = selected.clone();
    labels["node-role.kubernetes.io/worker"] = "".into();
    labels["topology.kubernetes.io/rack"] = "r1".into();
    lab.start(&Catalogue { slots: 2, labels: labels.clone(), ..Catalogue::default() })?;
    let host =
        run_web(lab, &App::new("web").pod("nodeSelector", selected).script("echo hello; exec sleep inf"))?;
    lab.within(20, "`kubectl logs` shows the container's output", |lab| {
        let output = lab.a().kubectl().run(&["logs", "deployment/web"])?;
        ensure(output == "hello\n", || output.clone())
    })?;
    lab.within(30, "the UpcomingNode names the Node", |lab| lab.a().links(&host))?;
    lab.check("the labels that NodeRestriction refuses are on the Node", |lab| {
        let found = lab.a().node(&host)?.context("there is no Node")?["metadata"]["labels"].take();
        let mut wanted = labels.as_object().into_iter().flatten();
        ensure(wanted.all(|(key, value)| found[key] == *value), || format!("it has {found}"))
    });
    lab.check("one host was bought", |lab| lab.operations(&[("create", 1)]));
    Ok(())
}

pub(super) fn prestop(lab: &mut Lab) -> Result<()> {
    lab.start(&Catalogue { slots: 2, drain: "echo drain >>/var/log/order", ..Catalogue::default() })?;
    let first = run_web(lab, &App::new("web").memory("2Gi").protected())?;
    lab.a().create(&App::new("filler").memory("1500Mi"))?;
    lab.until("a second pod fills the node", |lab| lab.runs_on(lab.a(), "filler", &first))?;
    let hook = json!({"preStop": {"exec": {"command": ["sh", "-c", "sleep 20; echo prestop >>/log/order"]}}});
    let slow = App::new("slow")
        .script("trap 'sleep 5; echo term >>/log/order; exit' TERM; while :; do sleep 1; done")
        .container("lifecycle", hook)
        .container("volumeMounts", json!([{"name": "log", "mountPath": "/log"}]))
        .pod("volumes", json!([{"name": "log", "hostPath": {"path": "/var/log"}}]))
        .pod("terminationGracePeriodSeconds", json!(60));
    lab.a().create(&slow)?;
    let second = lab.until("a third pod gets another host", |lab| lab.host_of(lab.a(), "slow"))?;
    lab.a().scale("filler", 0)?;
    lab.until("that pod moves once it fits on the first", |lab| lab.runs_on(lab.a(), "slow", &first))?;
    lab.check("the draining node stays in its load balancers while its pod stops", |lab| {
        let labels = lab.a().node(&second)?.context("there is no Node")?["metadata"]["labels"].take();
        ensure(labels.get(EXCLUDED).is_none(), || format!("it has {labels}"))
    });
    lab.until("its machine becomes Idle", |lab| lab.machine_in("Idle"))?;
    lab.check("the preStop hook (20 s) and the TERM handler (5 s) ended before the provider's Drain", |_| {
        let order = std::fs::read_to_string(second.logs().join("order"))?;
        ensure(order == "prestop\nterm\ndrain\n", || format!("the order was {order:?}"))
    });
    Ok(())
}

pub(super) fn rejoin(lab: &mut Lab) -> Result<()> {
    lab.start(&Catalogue::default())?;
    let host = run_web(lab, &App::new("web"))?;
    leave(lab)?;
    come_back(lab, &host)
}

pub(super) fn rejoin_late(lab: &mut Lab) -> Result<()> {
    lab.start(&Catalogue { drain: "systemctl stop kubelet", ..Catalogue::default() })?;
    let host = run_web(lab, &App::new("web"))?;
    leave(lab)?;
    lab.until("its Node is deleted", |lab| lab.a().lacks_node(&host))?;
    come_back(lab, &host)
}

fn come_back(lab: &mut Lab, host: &Host) -> Result<()> {
    lab.a().scale("web", 1)?;
    lab.until("the host rejoins, and the pod runs on it", |lab| lab.runs_on(lab.a(), "web", host))?;
    lab.within(30, "the UpcomingNode names the Node", |lab| lab.a().links(host))?;
    let uid = lab.a().ready_pod("web")?["metadata"]["uid"].take();
    // The deletion of the old Node must not hit the new one.
    lab.during(15, "the Node stays, behind load balancers, and so does the pod", |lab| {
        let labels = lab.a().node(host)?.context("there is no Node")?["metadata"]["labels"].take();
        ensure(labels.get(EXCLUDED).is_none(), || format!("the Node has {labels}"))?;
        ensure(lab.a().ready_pod("web")?["metadata"]["uid"] == uid, || "the pod was replaced".to_owned())
    })?;
    lab.check("the first attempt succeeded", |lab| lab.operations(&[("create", 1), ("configure", 2)]));
    Ok(())
}

pub(super) fn new_host(lab: &mut Lab) -> Result<()> {
    lab.start(&Catalogue { capacity_type: "spot", ..Catalogue::default() })?;
    run_web(lab, &App::new("web"))?;
    leave(lab)?;
    lab.until("its host is deleted after the idle hold", Lab::no_host)?;
    lab.a().scale("web", 1)?;
    let next =
        lab.until("the slot's next host joins, and the pod runs", |lab| lab.host_of(lab.a(), "web"))?;
    lab.within(30, "the UpcomingNode names the new Node", |lab| lab.a().links(&next))?;
    leave(lab)
}

pub(super) fn slash(lab: &mut Lab) -> Result<()> {
    lab.start(&Catalogue { prefix: HETZNER_PREFIX, capacity_type: "spot", ..Catalogue::default() })?;
    let host = run_web(lab, &App::new("web"))?;
    lab.within(30, "the UpcomingNode names the Node", |lab| lab.a().links(&host))?;
    leave(lab)?;
    lab.until("its host is deleted after the idle hold", Lab::no_host)
}

pub(super) fn small(lab: &mut Lab) -> Result<()> {
    lab.start(&Catalogue { slots: 2, declared_memory: "8Gi", memory_kb: 7_000_000, ..Catalogue::default() })?;
    lab.a().create(&App::new("web").memory("7Gi"))?;
    lab.until("a host is bought for a pod that fits its declared size", |lab| lab.machine_in("Configured"))?;
    lab.until("it is deleted, because the pod does not fit", Lab::no_host)?;
    lab.during(45, "no host of that type is bought or joined again", |lab| {
        lab.operations(&[("create", 1), ("configure", 1), ("delete", 1)])
    })
}
