//! Tests of uncordoning nodes whose machine stays in the cluster.

use bigfleet_operator::io::{Input, Write, WriteError};
use bigfleet_operator::objects::{Node, Phase};
use bigfleet_proto::v1alpha1::shard_message::Payload as Down;
use bigfleet_proto::v1alpha1::{Acknowledgement, MachineState};

use crate::core_kit::{Rig, node, node_input, pod};
use crate::core_reclaim::{cordons, instruct, last_put, rig};

const CORDONED_BY: &str = "bigfleet.lucy.sh/cordoned-by";

fn uncordons(writes: &[Write]) -> usize {
    writes.iter().filter(|write| matches!(write, Write::Uncordon { .. })).count()
}

/// Opens a new session with the shard process of this `epoch`.
fn greeted(rig: &mut Rig, epoch: i64) {
    rig.input(Input::Connected);
    rig.frame(Down::Ack(Acknowledgement { echo: "hello".into(), shard_epoch: epoch, ..Default::default() }));
}

/// `m-1` is drained by order of shard process 1, and its node has the operator's cordon.
fn drained() -> Rig {
    let mut rig = rig(&["m-1"], vec![pod("a", "n-1")]);
    greeted(&mut rig, 1);
    rig.state("m-1", MachineState::Configured);
    instruct(&mut rig, "i", &["m-1"], 600);
    shows_cordon(&mut rig);
    rig
}

fn shows_cordon(rig: &mut Rig) {
    let annotations = cordons(&rig.take_writes())[0].1.clone();
    rig.input(node_input(Node { unschedulable: true, annotations, ..node("n-1", "m-1") }));
}

#[test]
fn our_cordon_is_removed_when_the_machine_stays() {
    for (ours, expected) in [(true, 1), (false, 0)] {
        let mut rig = rig(&["m-1"], vec![pod("a", "n-1")]);
        if !ours {
            rig.input(node_input(Node { unschedulable: true, ..node("n-1", "m-1") }));
        }
        instruct(&mut rig, "i", &["m-1"], 30);
        let writes = rig.take_writes();
        let annotations = cordons(&writes)[0].1.clone();
        assert_eq!(annotations.contains_key(CORDONED_BY), ours);
        rig.input(node_input(Node { unschedulable: true, annotations, ..node("n-1", "m-1") }));
        rig.seconds(90);
        assert_eq!(uncordons(&rig.take_writes()), 0, "not before 60 s after the deadline");
        rig.seconds(1);
        let writes = rig.take_writes();
        let phase = last_put(writes.clone()).map(|o| o.phase);
        assert_eq!((uncordons(&writes), phase), (expected, ours.then_some(Phase::Ready)));
        rig.seconds(300);
        assert_eq!(uncordons(&rig.take_writes()), 0, "once");
    }
}

#[test]
fn a_drain_that_the_provider_refused_is_cancelled_at_once() {
    let mut rig = drained();
    rig.state("m-1", MachineState::Draining);
    assert_eq!(uncordons(&rig.take_writes()), 0);
    rig.state("m-1", MachineState::Configured);
    let writes = rig.take_writes();
    assert_eq!((uncordons(&writes), last_put(writes).map(|o| o.phase)), (1, Some(Phase::Ready)));
    assert_eq!(rig.core.counters().drains_active, 0);
    assert_eq!(rig.watched, Vec::<String>::new());
}

/// A shard that is killed between its instruction and its provider call restarts with no record of the drain.
#[test]
fn a_drain_whose_shard_died_is_cancelled_when_its_successor_uses_the_machine() {
    let mut rig = drained();
    rig.input(Input::Disconnected);
    greeted(&mut rig, 2);
    rig.state("m-1", MachineState::Configured);
    assert_eq!(uncordons(&rig.take_writes()), 0, "not before the replay is complete");
    rig.ack("resync");
    assert_eq!(uncordons(&rig.take_writes()), 1);
    assert_eq!(rig.core.counters().drains_active, 0);
}

#[test]
fn a_drain_goes_on_when_its_shard_comes_back_or_its_machine_drains() {
    // The cases: the same process; a successor that sees the machine draining; one that ordered the drain
    // again.
    for (epoch, state, again) in [
        (1, MachineState::Configured, false),
        (2, MachineState::Draining, false),
        (2, MachineState::Configured, true),
    ] {
        let mut rig = drained();
        rig.input(Input::Disconnected);
        greeted(&mut rig, epoch);
        rig.state("m-1", state);
        if again {
            instruct(&mut rig, "j", &["m-1"], 600);
        }
        rig.ack("resync");
        rig.seconds(60);
        assert_eq!(uncordons(&rig.take_writes()), 0, "{epoch} {state:?} {again}");
        assert_eq!(rig.core.counters().drains_active, 1, "{epoch} {state:?} {again}");
    }
}

/// `m-1` is reported Configured and then ordered to drain, and its node has the operator's cordon. `marks` is
/// whether the shard marks the end of its replay.
fn instructed(marks: bool) -> Rig {
    let mut rig = rig(&["m-1"], vec![pod("a", "n-1"), pod("b", "n-1")]);
    greeted(&mut rig, 1);
    rig.state("m-1", MachineState::Configured);
    if marks {
        rig.ack("resync");
    }
    rig.answer = Box::new(|write| match write {
        Write::Evict { .. } => Some(Err(WriteError::TooMany { retry_after: None, message: "budget".into() })),
        _ => Some(Ok(())),
    });
    instruct(&mut rig, "i", &["m-1"], 600);
    shows_cordon(&mut rig);
    rig
}

fn evictions(writes: &[Write]) -> usize {
    writes.iter().filter(|write| matches!(write, Write::Evict { .. })).count()
}

#[test]
fn a_reclaim_cancelled_before_the_machine_drains_stops_evicting() {
    let mut rig = instructed(true);
    rig.seconds(10);
    assert!(evictions(&rig.take_writes()) > 0, "refused evictions are asked for again");
    rig.state("m-1", MachineState::Configured);
    let writes = rig.take_writes();
    assert_eq!((uncordons(&writes), last_put(writes).map(|o| o.phase)), (1, Some(Phase::Ready)));
    assert_eq!((rig.core.counters().drains_active, rig.watched.len()), (0, 0));
    rig.seconds(120);
    assert_eq!(evictions(&rig.take_writes()), 0);
}

#[test]
fn a_plain_shard_that_repeats_configured_cancels_nothing() {
    let mut rig = instructed(false);
    rig.state("m-1", MachineState::Configured);
    rig.seconds(10);
    let writes = rig.take_writes();
    assert_eq!((uncordons(&writes), rig.core.counters().drains_active), (0, 1));
    assert!(evictions(&writes) > 0);
}

/// An instruction may overtake the machine's state update, or be resent before the session's replay has
/// ended.
#[test]
fn the_first_configured_of_a_session_does_not_cancel_its_instruction() {
    let mut rig = instructed(true);
    rig.input(Input::Disconnected);
    greeted(&mut rig, 1);
    rig.ack("resync");
    instruct(&mut rig, "again", &["m-1"], 600);
    rig.state("m-1", MachineState::Configured);
    assert_eq!((uncordons(&rig.take_writes()), rig.core.counters().drains_active), (0, 1));
    rig.state("m-1", MachineState::Configured);
    assert_eq!((uncordons(&rig.take_writes()), rig.core.counters().drains_active), (1, 0));
}

/// A cordon and an uncordon must not race, because the last one applied wins.
#[test]
fn a_cordon_is_not_overtaken_by_the_uncordon_of_the_drain_before() {
    let mut rig = instructed(true);
    rig.answer = Box::new(|write| (!matches!(write, Write::Uncordon { .. })).then_some(Ok(())));
    rig.take_writes();
    rig.state("m-1", MachineState::Configured);
    let uncordon = rig.writes.iter().find(|(.., write)| matches!(write, Write::Uncordon { .. }));
    let uncordon = uncordon.expect("called off").1;
    instruct(&mut rig, "j", &["m-1"], 600);
    rig.seconds(1);
    assert_eq!(cordons(&rig.take_writes()).len(), 0, "the uncordon is under way");
    rig.done(uncordon, Err(WriteError::Conflict));
    rig.seconds(1);
    let writes = rig.take_writes();
    assert_eq!((cordons(&writes).len(), uncordons(&writes)), (1, 0), "and is not tried again");
    assert_eq!(rig.core.counters().drains_active, 1);
}

/// The cordon was still in flight when the drain was cancelled.
#[test]
fn a_late_cordon_is_removed_too() {
    let mut rig = rig(&["m-1"], vec![pod("a", "n-1")]);
    instruct(&mut rig, "i", &["m-1"], 600);
    rig.state("m-1", MachineState::Draining);
    rig.state("m-1", MachineState::Configured);
    shows_cordon(&mut rig);
    assert_eq!(uncordons(&rig.take_writes()), 1);
}
