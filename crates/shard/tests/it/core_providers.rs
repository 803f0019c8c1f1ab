//! A shard with several providers, with default timers. Every decision is compared with a full pass.

use bigfleet_decide::policy::PolicyFile;
use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_proto::v1alpha1::{AssignmentSet, QuotaSlice, TypeAllocatable};
use bigfleet_types::MachineState::{Configured, Idle, Speculative};
use bigfleet_types::{CapacityType, Machine, keys, provider};

use crate::core_coordinated::Coordinated;
use crate::core_model::{Fault, Model, Op, bound, gpu, id, need, priced};
use crate::core_reporter::{Reporter, listed, machine};
use crate::core_split::Trouble;
use crate::core_world::{World, config};

const NAMES: [&str; 3] = ["default", "cheap", "dear"];

/// Two free machines, and `slots` at each cloud. All have 8 GPUs, 8 CPUs, one type and the same bare ids.
fn machines(slots: usize) -> Vec<Machine> {
    let one = |name: &str, n, dollars| {
        let mut one = gpu(
            &provider::qualified_id(name, &format!("m{n}")),
            if name == NAMES[0] { Idle } else { Speculative },
        );
        one.resources = one.resources.add(&machine("m", Idle).resources);
        if name == NAMES[0] {
            return one;
        }
        one.labels.insert(keys::PROVIDER.into(), name.into());
        priced(one, CapacityType::OnDemand, dollars, 0.0)
    };
    let kinds = NAMES.into_iter().zip([(2, 0.0), (slots, 1.0), (slots, 2.0)]);
    kinds.flat_map(|(name, (count, dollars))| (0..count).map(move |n| one(name, n, dollars))).collect()
}

fn start(machines: Vec<Machine>) -> Coordinated {
    Coordinated::start(World::new(config(), Model::with(machines)).with_providers(&NAMES), None)
}

/// A new process, for which `cheap` is down.
fn restart_without_cheap(shard: &Coordinated) -> Coordinated {
    let mut world = World::at(shard.now, config(), Model::with(shard.model.machines.values().cloned()))
        .with_providers(&NAMES);
    world.split.troubles.insert("cheap", Trouble::Down);
    Coordinated::start(world, shard.disk.clone())
}

/// The Configured machines of each provider.
fn in_use(world: &World) -> [usize; 3] {
    NAMES.map(|name| {
        world.model.machines.values().filter(|one| one.state == Configured && one.provider() == name).count()
    })
}

fn ask(shard: &mut Coordinated, machines: i64, seconds: u64) -> [usize; 3] {
    shard.rollup("c", vec![need(1, machines)]);
    shard.wait(seconds);
    in_use(shard)
}

#[test]
fn one_ranking_covers_all_providers_and_the_dearest_machines_go_first() {
    let mut shard = start(machines(3));
    assert_eq!(
        [2, 4, 6, 4, 2].map(|count| ask(&mut shard, count, 40)),
        [[2, 0, 0], [2, 2, 0], [2, 3, 1], [2, 2, 0], [2, 0, 0]]
    );
}

#[test]
fn a_cluster_neither_acquires_nor_preempts_at_a_provider_that_it_does_not_list() {
    let mut shard = start(machines(3));
    shard.split.accepted = vec!["dear".into()];
    assert_eq!(ask(&mut shard, 2, 1), [0, 0, 2]);
    shard.split.accepted.clear();
    shard.rollup("old", vec![need(1000, 5)]);
    let mut operator = Reporter::connect(&mut shard, "pods");
    operator.rollup.needs = vec![listed(999, &[(1, 8)])];
    operator.send(&mut shard);
    shard.wait(30);
    assert_eq!((in_use(&shard), shard.calls(Op::Drain)), ([2, 0, 2], 0));
    assert_eq!(
        shard.causes(),
        "provider cheap has matching machines, but is not in the operator's --providers".repeat(2)
    );
    assert_eq!(shard.report().shortfalls[0].providers, ["default"]);

    let (now, mut file) = (shard.now, Vec::new());
    shard.core.export(now).write(&mut file).unwrap();
    let decided = bigfleet_decide::State::read(&file).unwrap().decide().to_json().unwrap();
    assert!(decided.contains("does not use it") && !decided.contains("cheap.m0"), "{decided}");
}

#[test]
fn demand_leaves_a_provider_that_does_not_answer_and_returns_after_a_minute_of_answers() {
    for trouble in [Trouble::Down, Trouble::Frozen, Trouble::ReadOnly] {
        let mut shard = start(machines(9));
        ask(&mut shard, 3, 1);
        shard.split.troubles.insert("cheap", trouble);
        assert_eq!(ask(&mut shard, 5, 55), [2, 1, 0], "{trouble:?}");
        assert!(shard.causes().contains("provider cheap does not answer"), "{trouble:?}: {}", shard.causes());
        assert_eq!(ask(&mut shard, 5, 30), [2, 1, 2], "{trouble:?}");
        shard.split.troubles.clear();
        shard.wait(30);
        assert_eq!(ask(&mut shard, 6, 150), [2, 1, 3], "{trouble:?}");
        assert_eq!(shard.metric("provider_circuit_open"), 0.0);
        assert_eq!((ask(&mut shard, 7, 1), shard.calls(Op::Drain)), ([2, 2, 3], 0), "{trouble:?}");
    }
}

#[test]
fn a_cluster_without_an_alternative_is_served_as_soon_as_its_provider_returns() {
    let mut shard = start(machines(9));
    shard.split.accepted = vec!["cheap".into()];
    shard.split.troubles.insert("cheap", Trouble::Down);
    ask(&mut shard, 2, 100);
    shard.split.troubles.clear();
    assert_eq!((ask(&mut shard, 2, 15), shard.calls(Op::Create)), ([0, 2, 0], 2));
}

#[test]
fn a_frozen_provider_takes_no_worker_of_another() {
    let workers = config().execute_concurrency as usize;
    let mut shard = start(machines(workers + 5));
    shard.split.troubles.insert("cheap", Trouble::Frozen);
    assert_eq!(ask(&mut shard, 1000, 1), [2, 0, workers + 5]);
}

#[test]
fn fencing_a_template_error_and_failed_joins_concern_one_provider() {
    for trouble in [Some(Trouble::Fencing), Some(Trouble::NoTemplate), None] {
        let mut shard = start(machines(9));
        shard.split.troubles.extend(trouble.map(|trouble| ("cheap", trouble)));
        (0..3).for_each(|n| shard.model.fault(&format!("cheap.m{n}"), Op::Configure, Fault::Fail));
        assert_eq!(ask(&mut shard, 5, 5), [2, 0, 3], "{trouble:?}");
        if trouble.is_none() {
            shard.model.dwell = Some(std::time::Duration::from_secs(2));
            shard.wait(40);
            assert_eq!(ask(&mut shard, 6, 20), [2, 1, 3], "a probe ends the exclusion");
        }
    }
}

#[test]
fn demand_leaves_a_provider_whose_machines_get_no_node() {
    let mut shard = start(machines(9).split_off(2));
    let mut operator = Reporter::connect(&mut shard, "c");
    operator.rollup.needs = vec![listed(1, &[(2, 8)])];
    operator.send(&mut shard);
    operator.report(&mut shard, &[("cheap.m0", Use::Failed), ("cheap.m1", Use::Failed)]);
    shard.wait(30);
    assert_eq!(in_use(&shard), [0, 0, 2]);
}

#[test]
fn a_type_name_means_nothing_at_another_provider() {
    let mut shard = start(machines(3).split_off(2));
    let mut operator = Reporter::connect(&mut shard, "c");
    let allocatable = [("cpu".into(), "4".into())].into();
    operator.node_report().types = vec![TypeAllocatable {
        instance_type: "cheap_a3-highgpu-8g".into(),
        allocatable,
        ..Default::default()
    }];
    operator.rollup.needs = vec![listed(1, &[(1, 8)])];
    operator.send(&mut shard);
    assert_eq!(in_use(&shard), [0, 0, 1]);

    let mut shard = start(machines(3));
    shard.model.fault(
        "cheap.m0",
        Op::Create,
        Fault::Refuse(bigfleet_shard::io::CallError::Exhausted(String::new())),
    );
    assert_eq!(ask(&mut shard, 3, 2), [2, 0, 1]);
}

#[test]
fn the_removal_guard_compares_with_the_machines_of_one_provider() {
    let small = machines(20).into_iter().filter(|one| one.provider() == "cheap");
    let mut shard =
        start(machines(300).into_iter().filter(|one| one.provider() != "cheap").chain(small).collect());
    shard.split.troubles.insert("cheap", Trouble::Empty);
    shard.wait(15);
    assert_eq!((shard.inventory().len(), shard.metric("removals_quarantined")), (322, 20.0));
}

#[test]
fn a_start_without_a_provider_serves_pods_and_acquires_nothing_that_needs_its_count() {
    let mut before = start(machines(9));
    ask(&mut before, 4, 2);
    for (rules, dear) in
        [("", 1), ("defaults: {limits: {machines: 50}}", 0), ("fleet: {limits: {machines: 50}}", 0)]
    {
        let mut shard = restart_without_cheap(&before);
        let policy =
            PolicyFile::parse("", format!("format: bigfleet.policy/v1\n{rules}").as_bytes()).unwrap();
        let now = shard.now;
        shard.core.set_fleet_policy(now, (!rules.is_empty()).then(|| policy.for_shard("a", false)));
        let mut operator = Reporter::connect(&mut shard, "pods");
        operator.rollup.needs = vec![listed(1, &[(1, 8)])];
        operator.send(&mut shard);
        ask(&mut shard, 4, 55);
        assert!(!shard.core.ready());
        assert_eq!(ask(&mut shard, 4, 30), [2, 2, dear], "{rules}");
        assert!(shard.causes().contains("provider cheap has not answered since"), "{}", shard.causes());
        let resyncs = |shard: &World| shard.acks().iter().filter(|(echo, _)| echo == "resync").count();
        assert_eq!(resyncs(&shard), 0);
        shard.split.troubles.clear();
        assert_eq!(
            (ask(&mut shard, 4, 30), resyncs(&shard), shard.calls(Op::Drain)),
            ([2, 2, 1], 2, 0),
            "{rules}"
        );
    }
}

#[test]
fn a_provider_is_required_while_it_has_bound_machines_even_if_it_is_down() {
    let missing = |shard: &Coordinated| {
        let mut world = World::new(config(), Model::default());
        world.core.start_ownership(Default::default(), shard.disk.as_deref()).unwrap();
        world.core.missing_providers()
    };
    let mut shard = start(machines(3));
    ask(&mut shard, 3, 2);
    let mut blind = restart_without_cheap(&shard);
    blind.wait(90);
    assert_eq!([missing(&shard), missing(&blind)], [["cheap"]; 2]);
    ask(&mut shard, 2, 30);
    assert_eq!(missing(&shard), [""; 0]);
}

#[test]
fn a_new_name_gives_way_to_the_ids_of_the_unnamed_provider_and_one_in_use_does_not() {
    let intruder = bound("cheap.x", Configured, "c", &need(1, 1));
    let mut shard = start([machines(3), vec![intruder.clone()]].concat());
    assert_eq!((ask(&mut shard, 4, 20), shard.state("cheap.x")), ([3, 0, 1], Configured));

    let mut shard = start(machines(3));
    ask(&mut shard, 3, 2);
    shard.model.machines.insert(intruder.id.clone(), intruder);
    shard.wait(20);
    assert_eq!((ask(&mut shard, 4, 20)[1], shard.core.machine(&id("cheap.x"))), (2, None));
}

#[test]
fn a_quota_limits_only_its_provider() {
    let mut shard = start(machines(9));
    let slice = |(provider, limit): (&str, i32)| QuotaSlice {
        provider: provider.into(),
        region: "east".into(),
        limit,
    };
    shard.assign(AssignmentSet {
        revision: 1,
        quotas: [("cheap", 1), ("other", 0)].map(slice).into(),
        ..Default::default()
    });
    assert_eq!(ask(&mut shard, 6, 5), [2, 1, 3]);
    assert_eq!(Vec::from_iter(shard.report().quota_usage.iter().map(|usage| usage.used)), [1, 0]);
}

#[test]
fn records_get_the_name_of_their_provider_whatever_they_claim() {
    use bigfleet_proto::validate::machine::{Known, OwnIds};
    let mut forged = gpu("dear.m0", Idle);
    forged.labels.insert(keys::PROVIDER.into(), "dear".into());
    for (name, expected) in [("cheap", "cheap.dear.m0"), ("default", "dear.m0")] {
        let (mut known, own) = (Known::default(), OwnIds::default().at_provider(name));
        known.read(&crate::core_deltas::encode([&forged]), &own).unwrap();
        assert_eq!(known.get(&id(expected)).unwrap().provider(), name);
        let removal = bigfleet_proto::v1alpha1::MachineList {
            removed_ids: vec!["dear.m0".into()],
            ..Default::default()
        };
        known.expect_delta(true);
        assert_eq!(
            known.read(&prost::Message::encode_to_vec(&removal), &own).unwrap().records.gone,
            [id(expected)]
        );
    }
}
