//! The operators' questions about hosts that wait for the next List.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::NodeObservation;
use bigfleet_types::MachineId;

use crate::io::SessionId;

/// Further questions of a session are dropped, so that the answers fit in its outbox. The operator repeats them.
const MAX_PER_SESSION: usize = 256;
/// The longest name of a Node, in bytes.
const MAX_NODE_NAME: usize = 253;

#[derive(Debug, Default)]
pub(crate) struct HostQueries(BTreeMap<SessionId, BTreeSet<(MachineId, String)>>);

impl HostQueries {
    /// Adds the question of an observation, if it has a valid one.
    pub(crate) fn insert(&mut self, session: SessionId, observation: NodeObservation) {
        let Ok(id) = MachineId::parse(&observation.machine_id) else { return };
        let open = self.0.entry(session).or_default();
        if observation.released
            && observation.node_name.len() <= MAX_NODE_NAME
            && open.len() < MAX_PER_SESSION
        {
            open.insert((id, observation.node_name));
        }
    }

    /// Removes the questions about some machines: session, machine and node name.
    pub(crate) fn take(
        &mut self,
        is_taken: impl Fn(&MachineId) -> bool,
    ) -> Vec<(SessionId, MachineId, String)> {
        let mut taken = Vec::new();
        self.0.retain(|session, open| {
            taken.extend(open.extract_if(.., |(id, _)| is_taken(id)).map(|(id, node)| (*session, id, node)));
            !open.is_empty()
        });
        taken
    }
}
