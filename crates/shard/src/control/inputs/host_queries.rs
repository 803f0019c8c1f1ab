//! Tells operators that the host of a released node has stopped, so that its pods may start elsewhere.
//!
//! The operator asks until it gets an answer, so a restart of either side loses nothing.

use bigfleet_proto::v1alpha1::NodeStateUpdate;
use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_types::{ClusterId, MachineId, MachineState};

use crate::control::handler::handler;
use crate::control::state::{Effects, Inventory, Providers, Reconcile, Sessions};

handler! {
    /// Answers the operators' questions about hosts.
    struct HostQueryHandler {
        reads { inventory: Inventory, sessions: Sessions, providers: Providers }
        writes { effects: Effects, reconcile: Reconcile }
    }
}

impl HostQueryHandler<'_> {
    /// Answers the questions about a provider's hosts. Call it after its List, which also covers the machines of other shards.
    pub(crate) fn answer_queries(&mut self, at: usize) {
        // Questions for a provider that is down are dropped, so that they leave room for others.
        let is_taken =
            |id: &MachineId| self.providers.position(id) == at || self.providers.of(id).is_avoided();
        for (session, id, node_name) in self.reconcile.host_queries.take(is_taken) {
            let Some(cluster) = self.sessions.cluster_of(session) else { continue };
            if self.providers.routes.of_machine(id.as_str()) == Some(at) && self.has_stopped(at, &id, cluster)
            {
                let answer = NodeStateUpdate {
                    machine_id: id.to_string(),
                    cluster_id: cluster.to_string(),
                    node_name,
                    host_stopped: true,
                    ..NodeStateUpdate::default()
                };
                self.effects.send(session, Payload::NodeStateUpdate(answer));
            }
        }
    }

    /// Whether no container of `cluster` runs on the machine. A Drain proves nothing: it may leave the host
    /// untouched.
    fn has_stopped(&self, at: usize, id: &MachineId, cluster: &ClusterId) -> bool {
        let known = &self.reconcile.sources[at].lists.known;
        let Some(machine) = self.inventory.machine(id).or_else(|| known.get(id).map(|machine| &**machine))
        else {
            // A provider that lists nothing has more likely lost its state than its hosts.
            return !known.contains(id)
                && self.inventory.gauges().of_provider(&self.providers.all[at].name).machines > 0;
        };
        match machine.state {
            MachineState::Speculative | MachineState::Creating => true,
            MachineState::Configured => machine.cluster.as_ref() != Some(cluster),
            _ => false,
        }
    }
}
