//! Hosts that give way while a limit of the fleet, or a full reservation, keeps machines from demand.

use bigfleet_engine::Action;
use bigfleet_engine::fleet_policy::{Commitment, is_launched_on_request};
use bigfleet_types::{Machine, MachineId, NeedKey, Resources, UnixNanos};

use crate::control::state::context::Context;

#[derive(Debug, Default)]
pub(crate) struct FleetLimit {
    /// Whether the last decision left a Need unmet at a limit.
    pub(crate) is_reached: bool,
    /// Whether the engine has been told that Idle hosts have no hold.
    pub(crate) skips_holds: bool,
    /// The Need for which hosts of other types were preempted.
    pub(crate) claim: Option<Claim>,
    /// Those Preempts.
    pub(crate) preempts: Vec<Action>,
    /// No victims are searched for before this time.
    pub(crate) next_search: UnixNanos,
}

#[derive(Debug)]
pub(crate) struct Claim {
    pub(crate) need: NeedKey,
    /// As it counts between clusters. For a cluster below its floor it is the highest.
    pub(crate) priority: i32,
    /// What the Need lacked before.
    pub(crate) residual: Resources,
    /// Where the room is made, unless that is under the fleet's limits.
    pub(crate) reservation: Option<Commitment>,
}

impl FleetLimit {
    pub(crate) fn is_victim(&self, id: &MachineId) -> bool {
        self.preempts.iter().any(|action| action.machine == *id)
    }

    /// Whether a Provision would take room that was made for a higher priority. The victims' own pods ask for it first.
    pub(crate) fn keeps_room_from(&self, ctx: &Context, action: &Action, slot: &Machine) -> bool {
        let Some(((claim, need), cluster)) =
            self.claim.as_ref().zip(action.need.as_ref()).zip(action.cluster.as_ref())
        else {
            return false;
        };
        let capped = ctx.fleet_policy.rules(cluster).map(|rules| rules.capped(need.profile.priority()));
        let takes_room = claim
            .reservation
            .as_ref()
            .map_or_else(|| is_launched_on_request(slot), |one| one.applies_to(slot));
        let is_below_floor = claim.priority == i32::MAX && *cluster == claim.need.cluster;
        takes_room && !is_below_floor && capped.is_some_and(|priority| priority < claim.priority)
    }
}
