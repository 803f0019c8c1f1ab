//! Lets the probes, which invent their cluster names, run on machines that can join only one cluster.
//!
//! A Configure names that cluster and carries the invented name in its metadata. Responses are translated back.

use std::sync::atomic::Ordering;

use bigfleet_proto::v1alpha1 as pb;

use super::Context;

const ALIAS: &str = "conformance/cluster";
/// A cluster name that is never translated.
pub(crate) const FOREIGN: &str = "conformance-foreign";

/// A response with machines.
pub(super) trait Machines {
    fn machines(&mut self) -> &mut [pb::Machine];
}

impl Machines for pb::Machine {
    fn machines(&mut self) -> &mut [pb::Machine] {
        std::slice::from_mut(self)
    }
}

impl Machines for pb::MachineList {
    fn machines(&mut self) -> &mut [pb::Machine] {
        &mut self.machines
    }
}

impl Machines for pb::TransitionAck {
    fn machines(&mut self) -> &mut [pb::Machine] {
        self.machine.as_mut_slice()
    }
}

impl Context {
    pub(super) async fn translate_request(&self, request: &mut pb::ConfigureRequest) {
        if self.run.has_only_cluster.load(Ordering::Relaxed)
            && !["", FOREIGN].contains(&request.cluster_id.as_str())
            && let Ok(machine) = self.get(&request.machine_id).await
            && !machine.only_cluster.is_empty()
            && (machine.cluster.is_empty() || machine.cluster == request.cluster_id)
        {
            let alias = std::mem::replace(&mut request.cluster_id, machine.only_cluster);
            request.shard_metadata.insert(ALIAS.to_owned(), alias);
        }
    }

    pub(super) fn translate_response<T: Machines>(&self, mut response: T) -> T {
        for machine in response.machines().iter_mut().filter(|machine| !machine.only_cluster.is_empty()) {
            self.run.has_only_cluster.store(true, Ordering::Relaxed);
            if machine.cluster == machine.only_cluster
                && let Some(alias) = machine.shard_metadata.remove(ALIAS)
            {
                machine.cluster = alias;
            }
        }
        response
    }
}
