//! Plans are stable: executing a decision in any order, or in part, hardly changes what the next one buys and
//! drops.

use bigfleet_engine::ActionKind;
use bigfleet_types::chance::{Rng, Seeded};
use bigfleet_types::{MachineState, Operator, keys};

use super::catalogue::{catalogue, mix};
use super::scene::{Scene, row};
use crate::dsl::secs;

/// Gives cluster `a` some rows, a few of them with a zone or as a gang.
fn want(scene: &mut Scene, chance: &mut Seeded, rows: u64) {
    for at in 0..rows {
        let (deployments, row) = (1 + chance.below(if rows == 1 { 6 } else { 2 }), row(0, &format!("g{at}")));
        let row = match chance.below(8) {
            0 => row.requires(keys::ZONE, Operator::In, &["y"]),
            1 => row.requires(keys::ZONE, Operator::Same, &[]),
            _ => row,
        };
        let mut units = mix(chance, deployments, 30);
        units[0].max_per_machine = if chance.below(8) == 0 { 3 } else { 0 };
        scene.want("a", &row, &units);
    }
}

/// Decides, and returns the claimed machines.
fn decide(scene: &mut Scene, case: Case) -> Vec<String> {
    if !case.is_restarted {
        scene.engine.keep_packings();
    }
    scene.last = scene.engine.decide(secs(0));
    assert!(scene.last.shortfalls.is_empty());
    scene.claimed()
}

const SEEDS: u64 = 100;

/// How demand comes about and how a decision is carried out.
#[derive(Debug, Clone, Copy)]
struct Case {
    rows: u64,
    /// Machines for earlier demand are already joining.
    has_changed: bool,
    /// Only about half of the actions are carried out.
    is_partial: bool,
    /// Some machines are Idle between Creating and Configuring.
    is_idle_seen: bool,
    /// No decision knows the packings of the one before.
    is_restarted: bool,
}

fn carry_out(scene: &mut Scene, chance: &mut Seeded, case: Case) {
    let created = if case.is_idle_seen { MachineState::Idle } else { MachineState::Creating };
    let states = [MachineState::Configuring, MachineState::Configured, MachineState::Creating, created];
    for action in scene.last.actions.clone().iter().filter(|action| action.need.is_some()) {
        let at = chance.below(if action.kind == ActionKind::Provision { 4 } else { 2 });
        if !case.is_partial || chance.below(2) == 0 {
            scene.carry_out(action, states[usize::try_from(at).unwrap()]);
        }
    }
}

/// How later decisions deviate from the first ones, summed over all seeds.
#[derive(Debug, Default)]
struct Sequel {
    /// The number of cases in which different machines are claimed.
    differs: u64,
    /// The number of cases in which a machine that was just bought is dropped.
    drops: u64,
    /// By how much the remaining purchases cost more than those planned first, in millionths of all first plans.
    extra: i64,
}

fn sequel(case: Case) -> Sequel {
    let (fleet, mut sequel, mut total) = (catalogue(30), Sequel::default(), 0);
    for seed in 0..SEEDS {
        let (mut scene, mut chance) = (Scene::new(&fleet), Seeded::new(seed));
        if case.has_changed {
            want(&mut scene, &mut chance, case.rows);
            decide(&mut scene, case);
            carry_out(&mut scene, &mut chance, Case { is_partial: false, ..case });
        }
        want(&mut scene, &mut chance, case.rows);
        let (first, actions) = (decide(&mut scene, case), scene.last.actions.clone());
        carry_out(&mut scene, &mut chance, case);
        let next = decide(&mut scene, case);

        let machine = |id: &str| &scene.machines[id].machine;
        let is_bought = |id: &str| machine(id).state != MachineState::Speculative;
        let to_pay = |ids: &[String]| -> i64 {
            ids.iter().filter(|id| !is_bought(id)).map(|id| machine(id).price.nano()).sum()
        };
        let provisioned = actions.iter().filter(|action| action.kind == ActionKind::Provision);
        let mut provisioned = provisioned.map(|action| action.machine.to_string());
        sequel.differs += u64::from(next != first);
        sequel.drops += u64::from(provisioned.any(|id| is_bought(&id) && !next.contains(&id)));
        sequel.extra += (to_pay(&next) - to_pay(&first)).max(0);
        total += first.iter().map(|id| machine(id).price.nano()).sum::<i64>();
    }
    sequel.extra = (sequel.extra * 1000).unsigned_abs().div_ceil(total.unsigned_abs() / 1000).cast_signed();
    sequel
}

const WHOLE: Case =
    Case { rows: 1, has_changed: false, is_partial: false, is_idle_seen: true, is_restarted: true };

#[test]
fn one_row_keeps_its_machines_however_much_is_carried_out() {
    for case in
        [WHOLE, Case { is_partial: true, ..WHOLE }, Case { has_changed: true, is_restarted: false, ..WHOLE }]
    {
        assert_eq!(sequel(case).differs, 0, "{case:?}");
    }
}

#[test]
fn several_rows_keep_their_machines_in_any_mix_of_states() {
    let kept = Case { rows: 4, is_restarted: false, ..WHOLE };
    for case in [kept, Case { has_changed: true, ..kept }, Case { rows: 4, is_idle_seen: false, ..WHOLE }] {
        assert_eq!(sequel(case).differs, 0, "{case:?}");
    }
}

/// They may buy less, because free room on joining machines cancels a purchase.
#[test]
fn several_rows_buy_no_more_and_drop_nothing_when_only_some_machines_are_coming() {
    for case in [Case { is_partial: true, ..WHOLE }, Case { has_changed: true, ..WHOLE }] {
        let sequel = sequel(Case { rows: 4, is_idle_seen: false, ..case });
        assert_eq!((sequel.extra, sequel.drops), (0, 0), "{case:?}");
    }
}

/// An Idle machine does not record the row that it was bought for, and a plan that adds to joining machines
/// depends on which ones exist.
#[test]
fn replanning_the_remainder_costs_at_most_two_percent_more() {
    let (partial, changed) = (Case { is_partial: true, ..WHOLE }, Case { has_changed: true, ..WHOLE });
    let both = Case { has_changed: true, ..partial };
    for case in
        [changed, both, Case { rows: 4, ..partial }, Case { rows: 4, ..changed }, Case { rows: 4, ..both }]
    {
        for case in [case, Case { is_restarted: false, ..case }] {
            let sequel = sequel(case);
            assert!(sequel.extra <= 20_000 && sequel.drops <= SEEDS / 20, "{case:?}: {sequel:?}");
        }
    }
}
