//! The reference implementation of `docs/algorithm.md`: no caches, and a loop over all machines for every Need.
//! Tests and simulations compare the engine with it, so it shares only the engine's input and output types.

mod amounts;
mod gang;
mod normalise;
mod pass;
mod phase1;
mod phase2;
mod phase3;
mod relocation;
mod row;
mod spread;
mod verdict;
mod world;

pub use phase2::{grace, victim_score};
pub use world::{Action, MemberVerdict, Outcome, Shortfall, Verdict, World};

use bigfleet_engine::Eligibility;
use bigfleet_types::MachineState;

use pass::Pass;
use row::Unit;

/// Makes a full decision: normalises the demand, then runs the three phases on the same fleet.
#[must_use]
pub fn decide(world: &World) -> Outcome {
    // Withheld machines are ignored. A Configured machine is never withheld.
    let visible = world.machines.iter().filter(|(machine, facts)| {
        machine.state == MachineState::Configured || facts.eligibility != Eligibility::WITHHELD
    });
    let mut units: Vec<Unit<'_>> = visible.map(|(machine, facts)| Unit::new(machine, facts)).collect();
    units.sort_by(|a, b| a.machine.id.cmp(&b.machine.id));
    let rows = normalise::rows(world, &units);
    let mut pass = Pass::new(world, units, rows);
    pass.phase1();
    pass.phase2();
    pass.outcome()
}
