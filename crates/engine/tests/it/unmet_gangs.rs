//! A gang that no domain can hold stays where it is.

use bigfleet_types::{Operator, keys};

use crate::dsl::{machine, need};
use crate::world::World;

/// The gang takes a machine of `web` in one of two equal zones. In `z1` that leaves `web` short, so it preempts `spare`.
#[test]
fn a_machine_that_is_preempted_because_of_an_unmet_gang_does_not_move_the_gang() {
    let gang = need(1000, "cpu=3 nvidia.com/gpu=2").requires(keys::ZONE, Operator::Same, &[]).floor("cpu=8");
    let web = need(100, "cpu=30").floor("cpu=8");
    let batch = need(0, "cpu=16");
    let machines = vec![
        machine("large").zone("z1").has("cpu=32").of(&web.build()).configured("a"),
        machine("small").zone("z2").has("cpu=16").of(&web.build()).configured("a"),
        machine("spare").zone("z2").has("cpu=16").of(&batch.build()).configured("b"),
    ];
    let mut world = World::new(machines, 0);
    world.wants("a", &[gang, web]);
    world.wants("b", &[batch]);
    let actions = |decisions: &bigfleet_engine::Decisions| decisions.actions.len();
    assert_eq!(world.total(2, actions), 2);
    assert_eq!(world.total(20, actions), 0);
}
