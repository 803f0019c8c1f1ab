//! What happens to a machine and its host at the steps of an operation.

use std::sync::Arc;

use bigfleet_types::provider::PLACEHOLDER_PREFIX;
use bigfleet_types::{Attribution, Host, MachineState, Probability};
use k8s_openapi::api::core::v1::Taint;

use super::{Labels, Slot};
use crate::kube::Cluster;

/// Reads labels and taints from JSON, or labels from the last line in the syntax of the kubelet's `--node-labels`.
pub(super) fn bootstrap_data(blob: &[u8]) -> (Labels, Vec<Taint>) {
    serde_json::from_slice(blob).unwrap_or_else(|_| {
        let text = String::from_utf8_lossy(blob);
        let pairs =
            text.lines().last().unwrap_or_default().split(',').filter_map(|pair| pair.split_once('='));
        (pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect(), Vec::new())
    })
}

/// Stops the kubelet and the containers of a machine's host.
pub(super) fn stop_host(slot: &mut Slot, clusters: &mut [impl AsMut<Cluster>]) {
    if let Some((index, node)) = slot.joined.take() {
        clusters[index].as_mut().stop_host(&node);
    }
}

pub(super) fn fail(slot: &mut Slot, error: Arc<str>) {
    let machine = Arc::make_mut(&mut slot.machine);
    (machine.state, machine.last_error) = (MachineState::Failed, error);
}

/// Completes a machine's transition.
pub(super) fn finish(slot: &mut Slot, hosts: &mut u64) {
    let machine = Arc::make_mut(&mut slot.machine);
    machine.state = machine.state.target().unwrap_or(machine.state);
    if !machine.state.is_bound() {
        (machine.cluster, machine.attribution) = (None, Attribution::default());
    }
    if machine.state == MachineState::Speculative {
        machine.host = None;
        let launch = &mut machine.launch;
        (launch.was_refused, launch.is_outdated, launch.host_notice) = (false, false, None);
        // An announced interruption was that of the host.
        let usual = Probability::new(slot.class.interruption_probability);
        machine.interruption_probability = usual.unwrap_or(machine.interruption_probability);
    } else if machine.state == MachineState::Idle && machine.launch.is_single_use {
        machine.host = Some(Host { provider: "sim".into(), reference: PLACEHOLDER_PREFIX.into() });
    } else if machine.host.is_none() {
        machine.host = Some(new_host(hosts));
    }
}

pub(super) fn new_host(hosts: &mut u64) -> Host {
    *hosts += 1;
    Host { provider: "sim".into(), reference: format!("i-{hosts:03}").into() }
}
