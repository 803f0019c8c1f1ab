//! Scenes with a mistake in the machine image or the configuration, whose cause the user must be told.

use anyhow::{Context, Result};

use crate::e2e::nodes::app::App;
use crate::e2e::nodes::backend::{self, Catalogue};
use crate::e2e::nodes::host::Host;
use crate::e2e::nodes::lab::Lab;
use crate::e2e::world::{ensure, name};

/// The default of `--max-failed-hosts`.
const MAX_FAILED_HOSTS: usize = 10;

pub(super) fn no_kubeadm(lab: &mut Lab) -> Result<()> {
    join_fails(lab, "rm /opt/bin/kubeadm; sh", &[], &["kubeadm", "not installed"])
}

pub(super) fn no_runtime(lab: &mut Lab) -> Result<()> {
    join_fails(lab, "systemctl stop containerd </dev/null; sh", &[], &["container runtime"])
}

pub(super) fn wrong_address(lab: &mut Lab) -> Result<()> {
    join_fails(
        lab,
        "sh",
        &["--api-server-endpoint=https://10.99.0.1:6443"],
        &["api server", "10.99.0.1:6443"],
    )
}

pub(super) fn expired_token(lab: &mut Lab) -> Result<()> {
    // A token lasts twice the TTL, and the shard refuses data that is valid for 30 s or less.
    join_fails(lab, "sleep 72; sh", &["--bootstrap-ttl=35s"], &["token", "expired"])
}

pub(super) fn refused_label(lab: &mut Lab) -> Result<()> {
    let configure =
        "echo KUBELET_EXTRA_ARGS=--node-labels=node-role.kubernetes.io/worker= >/etc/default/kubelet; sh";
    join_fails(lab, configure, &[], &["label", "node-role.kubernetes.io/worker"])
}

/// Every join fails. One line of the pod's Events and one of `ctl explain` must hold all `words`.
fn join_fails(lab: &mut Lab, configure: &'static str, operator_flags: &[&str], words: &[&str]) -> Result<()> {
    let slots = 2 * MAX_FAILED_HOSTS;
    lab.start_with(
        &Catalogue { slots, configure, capacity_type: "spot", ..Catalogue::default() },
        &["a"],
        operator_flags,
    )?;
    lab.a().create(&App::new("web"))?;
    let names_cause = |text: String| {
        let line = text.lines().find(|line| words.iter().all(|word| line.to_lowercase().contains(word)));
        line.map(str::to_owned).with_context(|| format!("no line has {words:?}: {text}"))
    };
    let machine = lab.until("the join fails the machine", |lab| lab.machine_in("Failed"))?;
    lab.check("its error names the cause", |_| names_cause(machine["last_error"].to_string()).map(drop));
    let event = lab.until("a Warning on the pod names the cause", |lab| {
        names_cause(lab.a().warnings(name(&lab.a().pod("web")?))?.join("\n"))
    })?;
    println!("              {event}");
    lab.within(30, "`ctl explain` names the cause", |lab| {
        names_cause(lab.ctl(&["explain", "--cluster=a"])?)
    })?;
    lab.check("the lost hosts are within --max-failed-hosts", |lab| {
        let bought = backend::count(&lab.folder, "create");
        ensure(bought <= MAX_FAILED_HOSTS, || format!("{bought} were bought"))
    });
    lab.a().scale("web", 0)?;
    lab.until("without the pod, no host stays billed", Lab::no_host)
}

pub(super) fn unlabelled(lab: &mut Lab) -> Result<()> {
    unmatched(lab, "sed s,bigfleet.lucy.sh/machine-id=,example.com/id=,g | sh")
}

pub(super) fn mislabelled(lab: &mut Lab) -> Result<()> {
    unmatched(lab, "sed s,bigfleet.lucy.sh/machine-id=,\\&other-,g | sh")
}

/// The host joins as a Node that matches no machine.
fn unmatched(lab: &mut Lab, configure: &'static str) -> Result<()> {
    lab.start(&Catalogue { configure, ..Catalogue::default() })?;
    lab.a().create(&App::new("web"))?;
    let host = lab.until("a host joins and is Ready", |lab| {
        let host = Host::existing(&lab.folder).next().context("there is no host")?;
        ensure(lab.a().is_ready(&host)?, || "it is not Ready".to_owned())?;
        Ok(host)
    })?;
    let event = lab.within(60, "its Node gets a Warning within a minute", |lab| {
        lab.a().warning(&host.name(), "BigFleetNodeUnmatched")
    })?;
    event.iter().for_each(|event| println!("              {event}"));
    Ok(())
}
