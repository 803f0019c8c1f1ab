//! Units, reports and proposals over gRPC, against the kit's asynchronous cloud.

use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_proto::v1alpha1::operator_message::Payload as Said;
use bigfleet_proto::v1alpha1::shard_message::Payload as Heard;
use bigfleet_proto::v1alpha1::unit_verdict::Reason;
use bigfleet_proto::v1alpha1::{
    CapacityNeed, ClusterCapacityNeeds, MachineState as Wire, NodeReport, ReclaimAck,
};
use bigfleet_types::MachineState;

use crate::core_reporter::{listed, usage};
use crate::shell_flow::{all_in, cloud, count, hosts};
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
    operator.say(Said::ReclaimAck(ReclaimAck { instruction_id, nodes_started: 0, evicting: false })).await;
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
