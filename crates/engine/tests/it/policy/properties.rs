//! What holds for every fleet under every policy.

use std::sync::Arc;

use bigfleet_engine::fleet_policy::{
    Bounds, ClusterRules, Commitment, FleetPolicy, Measure, Tally, is_elastic,
};
use bigfleet_engine::{Action, ActionKind, Event, Question};
use bigfleet_types::placement::{NodeUse, Unit};
use bigfleet_types::{CapacityType, MachineState, NanoDollars, Need, ResourceName, StampedPenalty};
use proptest::option::weighted;
use proptest::prelude::*;

use crate::dsl::{M, cluster, count, vector};
use crate::packing::scene::{Scene, report, units, used};
use crate::random::{CLUSTERS, Case, any_case, any_plain_case};

fn any_bounds(chance: f64, with_dollars: bool) -> impl Strategy<Value = Bounds> {
    let amount = |most: i64, unit: i64| weighted(chance, (0..most).prop_map(move |amount| amount * unit));
    (amount(7, 1), amount(9, 1_000_000_000), amount(40, 1000)).prop_map(move |(machines, dollars, cpu)| {
        let cpu = (Measure::Resource(ResourceName::new("cpu")), cpu);
        let all = [(Measure::Machines, machines), (Measure::Dollars, dollars.filter(|_| with_dollars)), cpu];
        all.into_iter().filter_map(|(measure, amount)| Some((measure, amount?))).collect()
    })
}

fn any_rules() -> impl Strategy<Value = Arc<ClusterRules>> {
    let ceiling = weighted(0.4, prop_oneof![Just(-1), Just(0), Just(100), Just(5000)]);
    let types =
        proptest::sample::subsequence(Vec::from_iter((0..5).filter_map(CapacityType::from_number)), 1..5);
    let parts = (any_bounds(0.25, true), any_bounds(0.3, false), ceiling, weighted(0.3, 0..3u32));
    (parts, any::<bool>(), weighted(0.2, types), weighted(0.3, 0..1_000_000_000_i64)).prop_map(
        |((limits, floor, ceiling, rate), spares, types, node_cost)| {
            let mut rules = ClusterRules {
                node_cost: NanoDollars::from_nano(node_cost.unwrap_or(0)),
                ..ClusterRules::default()
            };
            (rules.limits, rules.floor, rules.max_priority) = (limits, floor, ceiling);
            rules.preemption_rate = rate.map(super::rate);
            (rules.spare_pinned, rules.capacity_types) = (spares, types);
            Arc::new(rules)
        },
    )
}

fn any_policy() -> impl Strategy<Value = Arc<FleetPolicy>> {
    let parts = (any_bounds(0.2, true), any_bounds(0.3, true), [any_rules(), any_rules(), any_rules()]);
    parts.prop_map(|(limits, prepaid, rules)| {
        let mut policy = FleetPolicy {
            commitments: prepaid
                .into_iter()
                .map(|(measure, amount)| Commitment::new("", measure, amount))
                .collect(),
            ..FleetPolicy::default()
        };
        (policy.fleet_limits, policy.clusters) =
            (limits, CLUSTERS.map(cluster).into_iter().zip(rules).collect());
        Arc::new(policy)
    })
}

/// The clusters whose bit is set in `with_units` send units and report some of their nodes.
fn scene(case: &Case, with_units: u8) -> Scene {
    let mut scene = Scene::new(&case.machines);
    case.events().into_iter().for_each(|event| scene.engine.apply(event));
    for (_, (name, rows)) in case.demands.iter().enumerate().filter(|(at, _)| with_units >> at & 1 == 1) {
        for (count, row) in (2..).zip(rows) {
            let requests = Some(row.build().min_unit).filter(|unit| !unit.is_empty());
            scene.apply(name, row, Some(units(&[Unit::new(requests.unwrap_or(vector("cpu=2")), count, 0)])));
        }
        let uses = [used(NodeUse::Busy, 0), used(NodeUse::Empty, 0), used(NodeUse::Busy, 100)];
        let ids = case.machines.iter().step_by(2).map(|m| m.machine.id.as_str());
        scene.report(name, report(&Vec::from_iter(ids.zip(uses.into_iter().cycle()))));
    }
    scene
}

/// The sums of the machines of some actions of the last decision.
fn tally(scene: &Scene, is_counted: impl Fn(&Action, &M) -> bool) -> Tally {
    let mut tally = Tally::default();
    for action in scene.last.actions.iter().filter(|action| action.need_key.is_some()) {
        let m = &scene.machines[&action.machine];
        tally.count(&m.machine, is_counted(action, m).into());
    }
    tally
}

fn check_limits(limits: &Bounds, before: &Tally, added: &Tally) {
    for (measure, limit) in limits.iter().filter(|(measure, _)| added.get(measure) > 0) {
        assert!(before.get(measure).saturating_add(added.get(measure)) <= *limit, "{measure:?}");
    }
}

/// Checks the last decision against every rule.
fn check(scene: &Scene, policy: &FleetPolicy) {
    let (usage, snapshot) = (scene.usage(), scene.engine.snapshot());
    let bought =
        |action: &Action, m: &M| action.kind == ActionKind::Provision && is_elastic(m.machine.capacity_type);
    check_limits(&policy.fleet_limits, usage.fleet(), &tally(scene, bought));
    for (id, rules) in &policy.clusters {
        let node =
            |m: &M| snapshot.reports().get(id).and_then(|report| report.nodes.get(&m.machine.id)).copied();
        let gets = |action: &Action| action.need_key.as_ref().is_some_and(|key| key.cluster == *id);
        let loses =
            |action: &Action| action.kind == ActionKind::Preempt && action.cluster.as_ref() == Some(id);
        check_limits(&rules.limits, &usage.cluster(id).all, &tally(scene, |action, _| gets(action)));
        let forbidden = tally(scene, |action, m| gets(action) && !rules.allows(m.machine.capacity_type));
        assert_eq!(forbidden.get(&Measure::Machines), 0);

        let lost = tally(scene, |action, _| loses(action));
        for (measure, floor) in rules.floor.iter().filter(|(measure, _)| lost.get(measure) > 0) {
            let mut left = usage.cluster(id).bound.clone();
            let victims = scene.last.actions.iter().filter(|action| loses(action));
            victims.for_each(|action| left.count(&scene.machines[&action.machine].machine, -1));
            assert!(left.get(measure) >= *floor, "{measure:?} of {id}");
        }
        let has_pods = |m: &M| node(m).is_none_or(|node| node.node_use != NodeUse::Empty);
        let evicted = tally(scene, |action, m| loses(action) && has_pods(m)).get(&Measure::Machines);
        assert!(rules.preemption_rate.is_none_or(|rate| evicted <= rate.machines.into()));

        for action in scene.last.actions.iter().filter(|action| loses(action)) {
            let (m, by) =
                (&scene.machines[&action.machine], policy.rules(&action.need_key.as_ref().unwrap().cluster));
            let (stamp, priority) =
                (&m.machine.attribution, action.need.as_ref().unwrap().profile.priority());
            assert_eq!(action.preemptor_priority, by.capped(priority));
            let served = node(m).map_or(stamp.priority, |node| has_pods(m).then_some(node.priority));
            assert!(
                !by.floor.is_empty()
                    || served.is_none_or(|served| rules.capped(served) < by.capped(priority))
            );
            let is_pinned = node(m).is_none() && stamp.interruption == Some(StampedPenalty::Infinite);
            assert!(!(rules.spare_pinned && is_pinned));
        }
    }
}

/// Carries out the acquisitions and preemptions of the last decision, all the way or by one step.
fn advance(scene: &mut Scene, is_complete: bool) {
    for action in scene.last.actions.clone().iter().filter(|action| action.need_key.is_some()) {
        let state = match (action.kind, is_complete) {
            (ActionKind::Preempt, true) => MachineState::Idle,
            (ActionKind::Preempt, false) => MachineState::Draining,
            (ActionKind::Provision, false) => MachineState::Creating,
            _ => MachineState::Configured,
        };
        scene.carry_out(action, state);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// The scene also compares each decision with that of a new engine.
    #[test]
    fn every_rule_holds_while_machines_move_and_the_policy_changes(
        case in any_case(24),
        with_units in 0..8u8,
        steps in proptest::collection::vec((weighted(0.4, any_policy()), any::<bool>()), 4),
        mut policy in any_policy(),
    ) {
        let mut scene = scene(&case, with_units);
        for (next, is_complete) in steps {
            scene.engine.set_fleet_policy(Some(policy.clone()));
            scene.decide();
            check(&scene, &policy);
            advance(&mut scene, is_complete);
            policy = next.unwrap_or(policy);
        }
    }

    #[test]
    fn a_policy_that_never_binds_changes_no_decision(mut case in any_case(24), with_units in 0..8u8) {
        // Every limit binds a gang of the extreme size, which must fit whole.
        let is_extreme = |need: Need| need.profile.same().is_some() && need.aggregate.get("memory") == i64::MAX;
        case.demands.iter_mut().for_each(|(_, rows)| rows.retain(|row| !is_extreme(row.build())));
        let (mut free, mut bound) = (scene(&case, with_units), scene(&case, with_units));
        bound.under("fleet machines=999 dollars=9999; each machines=999 floor=0 ceiling=2147483647 rate=999");
        prop_assert_eq!(free.decide(), bound.decide());
        prop_assert_eq!(free.last, bound.last);
    }

    #[test]
    fn explaining_changes_no_decision(case in any_case(24), with_units in 0..8u8, policy in any_policy()) {
        let mut scene = scene(&case, with_units);
        scene.engine.set_fleet_policy(Some(policy));
        scene.decide();
        let question = Question { cluster: None, fingerprint: None };
        prop_assert_eq!(scene.engine.decide_explained(scene.now, &question).0, scene.last);
    }

    /// Floors and priorities must not take the same machine from each other in turn.
    #[test]
    fn preemption_ends(case in any_plain_case(24), policy in any_policy()) {
        let mut scene = scene(&case, 0);
        CLUSTERS.iter().for_each(|name| scene.engine.apply(Event::Heard(cluster(name))));
        scene.engine.set_fleet_policy(Some(policy));
        let step = |_| {
            scene.decide();
            advance(&mut scene, true);
            count(&scene.last, "Preempt") + count(&scene.last, "Bootstrap") == 0
        };
        prop_assert!((0..40).any(step));
    }
}
