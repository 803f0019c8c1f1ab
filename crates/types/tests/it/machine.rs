//! Which fields `Machine::is_same_kind` compares.

use bigfleet_types::{
    CapacityType, ClusterId, Machine, MachineId, MachineState, NanoDollars, Probability, ResourceName,
    Resources,
};

type Change = fn(&mut Machine);

fn core() -> Resources {
    Resources::from_amounts([(ResourceName::new("cpu"), 1000)])
}

#[test]
fn same_kind_compares_the_offering_and_ignores_state_and_binding() {
    let changes: [(Change, bool); 12] = [
        (|m| m.state = MachineState::Configured, true),
        (|m| m.cluster = Some(ClusterId::trusted("a")), true),
        (|m| m.attribution.priority = Some(1), true),
        (|m| m.last_error = "lost".into(), true),
        (|m| m.instance_type = "large".into(), false),
        (|m| m.zone = "z".into(), false),
        (|m| m.capacity_type = CapacityType::Spot, false),
        (|m| m.price = NanoDollars::from_nano(1), false),
        (|m| m.interruption_probability = Probability::new(0.5).unwrap(), false),
        (|m| m.resources = core(), false),
        (|m| m.allocatable = core(), false),
        (|m| m.labels = [("rack".into(), "r".into())].into_iter().collect(), false),
    ];
    let before = Machine::new(MachineId::trusted("m"), MachineState::Idle);
    for (change, is_same_kind) in changes {
        let mut after = before.clone();
        change(&mut after);
        assert_eq!(before.is_same_kind(&after), is_same_kind, "{after:?}");
    }
}
