//! Units, reports and proposals over gRPC, against the kit's asynchronous cloud.

use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_proto::v1alpha1::operator_message::Payload as Said;
use bigfleet_proto::v1alpha1::shard_message::Payload as Heard;
use bigfleet_proto::v1alpha1::unit_verdict::Reason;
use bigfleet_proto::v1alpha1::{
    ActionFilter, CapacityNeed, ClusterCapacityNeeds, GetCostRequest, Machine, MachineState as Wire,
    NodeReport, ReclaimAck, TypeAllocatable, Unavailable,
};
use bigfleet_provider_kit::Instance;
use bigfleet_types::MachineState;

use crate::core_reporter::{listed, usage};
use crate::shell_fake::{Fake, idle};
use crate::shell_flow::{all_in, cloud, count, hosts, slot};
use crate::shell_inspect::{all_machines, computed, status};
use crate::shell_inspect_actions::actions;
use crate::shell_operator::Operator;
use crate::shell_shard::{eventually, inspect, metric, options, ready, start, stop};

fn rollup(needs: Vec<CapacityNeed>, nodes: &[(&str, Use)]) -> Said {
    let nodes = nodes.iter().map(|(name, node_use)| usage(name, *node_use)).collect();
    Said::Rollup(ClusterCapacityNeeds {
        cluster_id: "a".to_owned(),
        needs,
        placement: true,
        node_report: Some(NodeReport { nodes, ..NodeReport::default() }),
        ..ClusterCapacityNeeds::default()
    })
}

async fn proposal(operator: &mut Operator) -> String {
    let proposal = |heard: &Heard| match heard {
        Heard::ReclaimInstruction(instruction) if instruction.proposal => {
            Some(instruction.instruction_id.clone())
        }
        _ => None,
    };
    operator.until("a proposal", proposal).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_unit_gets_a_machine_which_leaves_by_a_proposal() {
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud(hosts(1)).await);
    let shard = start(options(dir.path(), cloud.dial_addr())).await;
    ready(&shard).await;
    let mut operator = Operator::hello(shard.grpc_addr(), "a").await;

    operator.say(rollup(vec![listed(0, &[(2, 1), (1, 500)])], &[])).await;
    operator.work_until_all(1, Wire::Configured, b"blob").await;
    let update = operator.passed.iter().find_map(|heard| match heard {
        Heard::PlacementUpdate(update) => Some(update.clone()),
        _ => None,
    });
    let units = update.unwrap().rows.remove(0).units;
    assert_eq!((units[0].machines[0].machine_id.as_str(), units[1].reason()), ("m-00", Reason::TooLarge));
    let view = eventually("the delivered machine", async || {
        let view = inspect(shard.grpc_addr(), "a", 0).await.unwrap().1.pop();
        view.filter(|view| view.delivered_machine_count == Some(1))
    })
    .await;
    assert_eq!((view.satisfied, view.need.unwrap().pending_pods, view.unit_verdicts), (false, 3, units));

    operator.say(rollup(Vec::new(), &[("m-00", Use::Movable)])).await;
    let instruction_id = proposal(&mut operator).await;
    operator
        .say(Said::ReclaimAck(ReclaimAck {
            instruction_id,
            nodes_started: 0,
            evicting: false,
            refused: false,
        }))
        .await;
    operator.until_state(1, Wire::Configured).await;
    let instruction_id = proposal(&mut operator).await;
    assert_eq!(count(&cloud, MachineState::Configured).await, 1);
    operator.ack_reclaim(instruction_id).await;
    operator.say(rollup(Vec::new(), &[("m-00", Use::Drained)])).await;
    all_in(&cloud, MachineState::Idle, 1).await;
    for result in ["refused", "drained"] {
        assert_eq!(metric(&shard, "reclaim_proposals_total", &[result]).await, 1.0);
    }
    assert_eq!(metric(&shard, "decision_divergences_total", &[]).await, 0.0);
    stop(shard).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_create_that_never_reaches_the_provider_costs_nothing_and_promises_nothing() {
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud([slot("s")]).await);
    let mut options = options(dir.path(), cloud.dial_addr());
    // No List notices the outage first.
    options.control.cycle_interval = std::time::Duration::from_secs(3600);
    let shard = start(options).await;
    let mut client = computed(&shard).await;
    cloud.shutdown().await.unwrap();
    let mut operator = Operator::hello(shard.grpc_addr(), "a").await;
    operator.say(rollup(vec![listed(0, &[(1, 1)])], &[])).await;
    let first_with_a_machine = operator.until("a chosen machine", |heard| match heard {
        Heard::PlacementUpdate(update) => {
            update.rows.iter().find(|row| !row.units[0].machines.is_empty()).cloned()
        }
        _ => None,
    });
    let note = first_with_a_machine.await.note;
    assert!(note.starts_with("the provider does not answer"), "{note}");

    let machine = all_machines(&mut client, Default::default(), 0).await.remove(0);
    assert_eq!(machine.machine.unwrap().state(), Wire::Creating);
    assert!(machine.cause.contains("has not accepted"), "{}", machine.cause);
    let cost = client.get_cost(GetCostRequest::default()).await.unwrap().into_inner().total.unwrap();
    let run_rate = status(&mut client).await.totals.unwrap().dollars_per_hour;
    assert_eq!((cost.count, cost.dollars_per_hour, run_rate), (0, 0.0, 0.0));

    std::fs::write(dir.path().join("PAUSE"), "").unwrap();
    let paused =
        eventually("the pause", async || Some(status(&mut client).await).filter(|now| now.paused)).await;
    assert_eq!(Vec::from_iter(paused.breakers.iter().map(|open| &open.cause)), ["paused", "provider_down"]);
    stop(shard).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_alternatives_to_a_purchase_are_other_types_that_hold_the_pod() {
    let offer = |instance_type: &str, zone: u32, cores: u32, price_per_hour| Instance {
        instance_type: instance_type.into(),
        zone: format!("zone-{zone}"),
        resources: [("cpu".to_owned(), cores.to_string())].into(),
        price_per_hour,
        ..slot(&format!("{instance_type}-{zone}"))
    };
    let types = [
        ("tiny", 2, 0.1),
        ("no-room-for-daemonsets", 6, 0.2),
        ("smaller-than-declared", 8, 0.3),
        ("best", 8, 0.4),
        ("second", 12, 0.6),
        ("third", 16, 0.8),
    ];
    let slots = types
        .into_iter()
        .flat_map(|(name, cores, price)| (0..4).map(move |zone| offer(name, zone, cores, price)));
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud(slots).await);
    let shard = start(options(dir.path(), cloud.dial_addr())).await;
    let mut client = computed(&shard).await;
    let mut operator = Operator::hello(shard.grpc_addr(), "a").await;
    let cpu = |cores: &str| [("cpu".to_owned(), cores.to_owned())].into();
    let observed =
        TypeAllocatable { instance_type: types[2].0.into(), allocatable: cpu("6"), ..Default::default() };
    let running = CapacityNeed { aggregate_resources: cpu("60"), ..listed(0, &[(1, 6)]) };
    let rollup = ClusterCapacityNeeds {
        needs: vec![CapacityNeed { overhead: cpu("1"), ..running }],
        placement: true,
        node_report: Some(NodeReport { types: vec![observed], ..Default::default() }),
        ..Default::default()
    };
    operator.send(rollup).await;
    operator.work_until_all(1, Wire::Configured, b"blob").await;
    let provisions = ActionFilter { kinds: vec!["Provision".into()], ..Default::default() };
    let record =
        eventually("the record", async || actions(&mut client, provisions.clone()).await.pop()).await;
    let offers = record.chosen.iter().chain(&record.alternatives);
    assert_eq!(Vec::from_iter(offers.map(|offer| &offer.instance_type)), ["best", "second", "third"]);
    assert_eq!(record.shape.unwrap().resources, cpu("6"));
    stop(shard).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_names_what_is_unavailable_and_charges_no_machine_without_a_host() {
    let priced = |id| Machine { price_per_hour: 1.0, ..idle(id) };
    let fake = Fake::with(vec![
        priced("host"),
        Machine { single_use: true, ..priced("reserved") },
        Machine { state: Wire::Failed.into(), host: None, ..priced("failed") },
    ]);
    let (reason, node_class) = ("no such subnet".to_owned(), "web".to_owned());
    fake.set_unavailable(vec![Unavailable { reason, node_class, ..Unavailable::default() }]);
    let (dir, served) = (tempfile::tempdir().unwrap(), fake.serve("127.0.0.1:0").await);
    let shard = start(options(dir.path(), served.addr)).await;
    let mut client = computed(&shard).await;
    let cost = client.get_cost(GetCostRequest::default()).await.unwrap().into_inner().total.unwrap();
    let first = status(&mut client).await;
    assert_eq!((cost.dollars_per_hour, first.totals.unwrap().dollars_per_hour), (1.0, 1.0));
    assert_eq!(first.breakers[0].message, "machines of node class web cannot be launched: no such subnet");
    served.fake.set_unavailable(Vec::new());
    eventually("the end of the entry", async || status(&mut client).await.breakers.is_empty().then_some(()))
        .await;
    stop(shard).await;
}
