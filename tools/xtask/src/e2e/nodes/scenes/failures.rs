//! Scenes in which a kubelet or a host fails.

use std::cell::Cell;

use anyhow::{Result, bail};
use serde_json::json;

use super::life::{HETZNER_PREFIX, run_web};
use crate::e2e::nodes::app::App;
use crate::e2e::nodes::backend::Catalogue;
use crate::e2e::nodes::host::Host;
use crate::e2e::nodes::lab::Lab;
use crate::e2e::world::ensure;

fn until_unready(lab: &mut Lab, host: &Host) -> Result<()> {
    lab.until("the Node becomes unready", |lab| ensure(!lab.a().is_ready(host)?, || "it is Ready".to_owned()))
}

fn untouched(lab: &Lab) -> Result<()> {
    lab.operations(&[("create", 1), ("drain", 0), ("delete", 0)])
}

/// A machine that is not linked to its Node counts as never joined, and is then kept only while the Node is Ready.
pub(super) fn slash_busy(lab: &mut Lab) -> Result<()> {
    lab.start(&Catalogue { prefix: HETZNER_PREFIX, ..Catalogue::default() })?;
    let host = run_web(lab, &App::new("web").protected())?;
    let timeout = if lab.default_timers { 600 } else { 60 };
    lab.during(timeout, "the machine outlasts --node-failure-timeout", untouched)?;
    host.run("systemctl stop kubelet")?;
    until_unready(lab, &host)?;
    lab.during(20, "the machine survives 20 s of that", untouched)?;
    host.run("systemctl start kubelet")?;
    lab.until("the pod is ready again", |lab| lab.runs_on(lab.a(), "web", &host))
}

pub(super) fn reboot(lab: &mut Lab) -> Result<()> {
    lab.start(&Catalogue { slots: 2, ..Catalogue::default() })?;
    let host = run_web(lab, &App::new("web"))?;
    let kubelet = || host.run("systemctl show --property MainPID --value kubelet");
    let killed = kubelet()?;
    host.run(&format!("kill -KILL {killed}"))?;
    lab.until("a killed kubelet is restarted, and the pod stays", |lab| {
        let now = kubelet()?;
        ensure(now != killed && now != "0", || "the kubelet does not run".to_owned())?;
        lab.runs_on(lab.a(), "web", &host)
    })?;
    host.power_off()?;
    until_unready(lab, &host)?;
    host.power_on()?;
    lab.until("after the power cut the pod runs there again", |lab| {
        host.run("pgrep -x sleep")?;
        ensure(lab.a().is_ready(&host)?, || "the Node is not Ready".to_owned())?;
        lab.runs_on(lab.a(), "web", &host)
    })?;
    lab.check("nothing more was bought or drained", untouched);
    Ok(())
}

/// Runs a StatefulSet's pod on bare metal, and stops its kubelet for good. The container goes on.
fn stop_kubelet(lab: &mut Lab, can_delete: bool) -> Result<Host> {
    lab.start(&Catalogue { slots: 2, capacity_type: "bare-metal", can_delete, ..Catalogue::default() })?;
    let host = run_web(lab, &App::new("web").stateful().container("command", json!(["sleep", "86400"])))?;
    host.run("systemctl stop kubelet")?;
    lab.check("its container outlives the kubelet", |_| {
        ensure(runs_container(&host), || "it is gone".to_owned())
    });
    Ok(host)
}

fn runs_container(host: &Host) -> bool {
    host.run("pgrep -xf 'sleep 86400'").is_ok()
}

/// Whether Kubernetes is free to start a second copy of the pod that runs on `host`.
fn may_run_twice(lab: &Lab, host: &Host) -> Result<bool> {
    // The Node is read first: if the container still runs afterwards, it did when the Node was gone.
    Ok(lab.a().node(host)?.is_none() && runs_container(host))
}

pub(super) fn dead(lab: &mut Lab) -> Result<()> {
    let host = stop_kubelet(lab, true)?;
    let was_unsafe = Cell::new(false);
    lab.until("the Node is deleted after --node-failure-timeout", |lab| {
        was_unsafe.set(was_unsafe.get() || may_run_twice(lab, &host)?);
        lab.a().lacks_node(&host)
    })?;
    lab.check("the container had stopped by then", |_| {
        ensure(!was_unsafe.get() && !runs_container(&host), || "the pod can run twice".to_owned())
    });
    lab.until("the pod runs on another host", |lab| match lab.host_of(lab.a(), "web")? {
        found if found == host => bail!("it is on {}", host.name()),
        _ => Ok(()),
    })?;
    lab.check("the dead host is deleted", |_| ensure(!host.exists(), || "it exists".to_owned()));
    Ok(())
}

pub(super) fn dead_kept(lab: &mut Lab) -> Result<()> {
    let host = stop_kubelet(lab, false)?;
    lab.until("the machine is drained after --node-failure-timeout", |lab| lab.operations(&[("drain", 1)]))?;
    lab.during(90, "the Node stays while its container runs", |lab| {
        ensure(!may_run_twice(lab, &host)?, || "the pod can run twice".to_owned())
    })?;
    lab.check("the Node has a Warning that says so", |lab| {
        lab.a().warning(&host.name(), "BigFleetHostNotStopped").map(drop)
    });
    Ok(())
}

pub(super) fn vanished(lab: &mut Lab) -> Result<()> {
    lab.start(&Catalogue { capacity_type: "spot", ..Catalogue::default() })?;
    let host = run_web(lab, &App::new("web").stateful())?;
    host.delete()?;
    lab.until("the only slot gets a new host, and the pod runs on it", |lab| lab.host_of(lab.a(), "web"))?;
    Ok(())
}

pub(super) fn early(lab: &mut Lab) -> Result<()> {
    lab.start(&Catalogue { boot_delay: 15, ..Catalogue::default() })?;
    lab.a().create(&App::new("web"))?;
    let machine = lab.until("a Configure before boot fails the machine", |lab| lab.machine_in("Failed"))?;
    Catalogue::default().write(&lab.folder)?;
    lab.check("its error says why", |_| {
        let error = machine["last_error"].to_string();
        ensure(error.contains("host-1 does not answer"), || error.clone())
    });
    lab.until("the slot is released without repair, and the pod runs", |lab| lab.host_of(lab.a(), "web"))?;
    lab.check("the failed host is deleted", |lab| lab.operations(&[("create", 2), ("delete", 1)]));
    Ok(())
}
