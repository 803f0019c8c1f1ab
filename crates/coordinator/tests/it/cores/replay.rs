//! Random histories of commands, reports, leader changes and restores, with domains of three nested keys.

use bigfleet_coordinator::state::State;
use bigfleet_proto::v1alpha1::accept_assignments_request::Source;
use proptest::prelude::*;

use super::fleet::{Fleet, RACK, ZONE, assign, move_quota, remove, set_quota, unassign};

const REGION: &str = "topology.kubernetes.io/region";
const SHARDS: [&str; 3] = ["a", "b", "c"];
const DOMAINS: [(&str, &str); 6] =
    [(RACK, "r1"), (RACK, "r2"), (RACK, "r3"), (ZONE, "z1"), (ZONE, "z2"), (REGION, "eu")];
/// Rack and zone of each machine.
const MACHINES: [(&str, &str); 5] = [("r1", "z1"), ("r2", "z1"), ("r3", "z2"), ("r4", "z2"), ("r5", "z3")];

/// A kind of step, a shard and a domain.
type Step = (u8, usize, usize);

fn steps() -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec((0..32_u8, 0..SHARDS.len(), 0..DOMAINS.len()), 0..150)
}

/// With `unsafely`, also the commands that may give a machine two owners.
fn play(fleet: &mut Fleet, backup: &mut Vec<u8>, (kind, shard, domain): Step, unsafely: bool) {
    let (id, next, (key, value)) = (SHARDS[shard], SHARDS[(shard + 1) % 3], DOMAINS[domain]);
    let commands = match kind {
        0..5 => vec![assign(id, key, &[value])],
        5..9 => vec![unassign(key, &[value], false)],
        9 => vec![move_quota(id, next, 2)],
        10 => return fleet.change_leader(),
        11 => return *backup = fleet.state.snapshot(),
        12 if domain < 2 => return fleet.restore(backup),
        13..16 => {
            let source = if domain % 2 == 0 { Source::Shards } else { Source::Coordinator };
            // Every shard is in the backup, so force is safe here.
            fleet.leader.accept_assignments(&fleet.state, source, true).unwrap()
        }
        16 if unsafely => vec![remove(id)],
        17 if unsafely => vec![unassign(key, &[value], true)],
        18 if unsafely => vec![set_quota(&[(id, 3), (next, 4)])],
        _ => return drop(fleet.report(id)),
    };
    for command in commands {
        // A refusal is one more result that the replicas must agree on.
        let _ = fleet.try_commit(&command);
    }
}

fn start() -> (Fleet, Vec<u8>) {
    let mut fleet = Fleet::of(&SHARDS);
    fleet.commit(set_quota(&[("a", 4), ("b", 4), ("c", 4)]));
    fleet.settle();
    let backup = fleet.state.snapshot();
    (fleet, backup)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_replica_that_starts_from_a_snapshot_ends_equal(steps in steps(), cut in 0..150_usize) {
        let ((mut first, mut first_backup), (mut second, mut second_backup)) = (start(), start());
        for (at, step) in steps.into_iter().enumerate() {
            if at == cut {
                second.state = State::load(&second.state.snapshot()).unwrap();
            }
            play(&mut first, &mut first_backup, step, true);
            play(&mut second, &mut second_backup, step, true);
        }
        prop_assert_eq!(&first.state, &second.state);
        prop_assert_eq!(State::load(&first.state.snapshot()).unwrap(), second.state);
    }

    #[test]
    fn no_machine_has_two_owners_and_every_hand_over_ends(steps in steps()) {
        let (mut fleet, mut backup) = start();
        let accept_and_report = [(13, 0, 0)].into_iter().chain((0..30).map(|n| (31, n % 3, 0)));
        for step in steps.into_iter().chain(accept_and_report) {
            play(&mut fleet, &mut backup, step, false);
            for (rack, zone) in MACHINES {
                let labels = [(RACK, rack), (ZONE, zone), (REGION, "eu")];
                let owners = SHARDS.iter().filter(|id| fleet.acts_on(id, &labels)).count();
                prop_assert!(owners <= 1, "the machine in {rack} has {owners} owners");
            }
        }
        let waiting: Vec<_> = fleet.state.domains(None).filter(|domain| !domain.reason.is_empty()).collect();
        prop_assert_eq!(waiting, []);
        prop_assert_eq!(fleet.state.counts().withheld_domains, 0);
        for id in SHARDS {
            prop_assert_eq!(&fleet.shards[id].set, &fleet.state.assignment_set(id).unwrap());
        }
    }
}
