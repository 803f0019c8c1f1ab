//! Converts a copy of the engine's state to a `bigfleet.decide/v1` file.

use std::collections::BTreeMap;

use bigfleet_decide::{Input, Placement, State};
use bigfleet_engine::Snapshot;
use bigfleet_types::{ClusterId, MachineId, UnixNanos};

/// `homes` has the clusters of the machines in transition.
pub(crate) fn state(content: &Snapshot, homes: &BTreeMap<MachineId, ClusterId>, now: UnixNanos) -> State {
    let mut fleet: Vec<_> = content.machines().collect();
    for (machine, _) in &mut fleet {
        if machine.cluster.is_none() && machine.state.is_bound() {
            machine.cluster = homes.get(&machine.id).cloned();
        }
    }
    fleet.sort_unstable_by(|(a, _), (b, _)| a.id.cmp(&b.id));
    let demand = content.demand().iter();
    let mut demand: Vec<_> = demand
        .map(|(cluster, rows)| (cluster.clone(), rows.iter().map(|need| (**need).clone()).collect()))
        .collect();
    demand.sort_unstable_by(|(a, _): &(_, Vec<_>), (b, _)| a.cmp(b));
    let input = Input {
        now,
        fleet,
        demand,
        ready: content.reported_clusters().iter().cloned().collect(),
        policy: content.policy().clone(),
        // The shard applies the cap after the engine has decided.
        reclaim_cap: None,
    };
    State::new(input, Placement::of(content))
}
