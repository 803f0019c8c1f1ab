//! Strips the placement extensions from frames, and formats frames for the timeline.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::{CapacityNeed, ClusterCapacityNeeds, NodeReport, PlacementUpdate, Unit};

pub(super) fn strip_rollup(rollup: ClusterCapacityNeeds) -> ClusterCapacityNeeds {
    let needs = rollup.needs.into_iter().map(|need| CapacityNeed {
        units: Vec::new(),
        by_units: false,
        overhead: BTreeMap::new(),
        max_effective_cost: None,
        pending_pods: 0,
        blocked_pods: 0,
        blocked_reason: String::new(),
        never_preempts: false,
        atomic: false,
        headroom: false,
        ..need
    });
    ClusterCapacityNeeds {
        needs: needs.collect(),
        placement: false,
        node_report: None,
        workload_report: None,
        ..rollup
    }
}

pub(super) fn strip_answer(mut payload: Payload) -> Option<Payload> {
    match &mut payload {
        Payload::PlacementUpdate(_)
        | Payload::PriceList(_)
        | Payload::PriceChanges(_)
        | Payload::PriceAdjustments(_) => return None,
        Payload::Ack(ack) => (ack.placement, ack.node_evidence, ack.pools) = (false, false, false),
        Payload::ReclaimInstruction(instruction) => {
            (instruction.proposal, instruction.awaits_evictions) = (false, false)
        }
        Payload::NodeStateUpdate(update) => {
            (update.price_per_hour, update.interruption_probability) = (0.0, 0.0)
        }
        Payload::BootstrapRequest(_) | Payload::AvailableCapacity(_) => {}
    }
    Some(payload)
}

fn joined(parts: impl Iterator<Item = String>) -> String {
    parts.collect::<Vec<_>>().join("; ")
}

fn amounts(all: &BTreeMap<String, String>) -> String {
    all.iter().map(|(name, amount)| format!("{name}={amount}")).collect::<Vec<_>>().join(",")
}

fn describe_unit(unit: &Unit) -> String {
    let limit = (unit.max_per_machine > 0).then(|| format!(" ({} a machine)", unit.max_per_machine));
    format!("{} x {}{}", unit.count, amounts(&unit.resources), limit.unwrap_or_default())
}

/// The rows that ask for machines.
pub(super) fn describe_rollup(rollup: &ClusterCapacityNeeds) -> String {
    let asking = rollup.needs.iter().filter(|need| !need.by_units || !need.units.is_empty());
    let rows = asking.map(|need| {
        let mut words = vec![format!("priority {}", need.priority)];
        words.extend(
            need.requirements.iter().map(|one| format!("{} {:?} {:?}", one.key, one.operator(), one.values)),
        );
        words.extend(need.max_effective_cost.map(|cost| format!("at most ${cost}")));
        words.extend((!need.overhead.is_empty()).then(|| format!("overhead {}", amounts(&need.overhead))));
        words.extend(need.units.iter().map(describe_unit));
        words.extend(need.units.is_empty().then(|| format!("sum {}", amounts(&need.aggregate_resources))));
        format!("[{}]", words.join(", "))
    });
    format!("roll-up: {}", joined(rows))
}

pub(super) fn describe_report(report: &NodeReport) -> String {
    let nodes =
        report.nodes.iter().map(|node| format!("{} {:?} ({})", node.machine_id, node.r#use(), node.reason));
    format!("node report: {}", joined(nodes))
}

pub(super) fn describe_verdicts(update: &PlacementUpdate) -> String {
    let verdicts = update.rows.iter().flat_map(|row| &row.units).map(|verdict| {
        let unit = verdict.unit.as_ref().map(describe_unit).unwrap_or_default();
        let machines: Vec<&str> = verdict.machines.iter().map(|one| one.machine_id.as_str()).collect();
        let unserved =
            (verdict.unserved > 0).then(|| format!(", {} {:?}", verdict.unserved, verdict.reason()));
        format!("{unit} -> {machines:?}{}", unserved.unwrap_or_default())
    });
    format!("verdicts: {}", joined(verdicts))
}
