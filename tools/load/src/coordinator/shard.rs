//! A simulated shard of half a million machines, as the coordinator sees it.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::instruct_ack::Outcome;
use bigfleet_proto::v1alpha1::node_selector_requirement::Operator;
use bigfleet_proto::v1alpha1::{
    CapacityType, InstructAck, NodeSelectorRequirement, PoolCount, ReportAck, Resources, ShardReport,
    ShardSummary, Shortfall,
};

const MACHINES: i32 = 500_000;
const CLUSTERS: u32 = 100;
const INSTANCE_TYPES: i32 = 40;
const ZONES: [&str; 3] = ["us-east-1a", "us-east-1b", "us-east-1c"];
/// Capability bits: assignment sets, transfers and quotas.
const CAPABILITIES: u32 = 0b111;

pub(super) fn id(number: u32) -> String {
    format!("shard-{number:03}")
}

fn instance_type(kind: i32) -> String {
    format!("family-{}.{}xlarge", kind / 8, kind % 8 + 1)
}

fn resources(cpus: i32) -> Option<Resources> {
    let amounts = [("cpu", cpus.to_string()), ("memory", format!("{}Gi", cpus * 4))];
    Some(Resources { resources: amounts.map(|(name, amount)| (name.to_owned(), amount)).into() })
}

/// 240 pools: every instance type in every zone, reserved and on demand.
fn summary() -> ShardSummary {
    let mut pools = Vec::new();
    for kind in 0..INSTANCE_TYPES {
        for zone in ZONES {
            pools.extend([CapacityType::Reserved, CapacityType::OnDemand].map(|capacity_type| PoolCount {
                instance_type: instance_type(kind),
                zone: zone.to_owned(),
                capacity_type: capacity_type.into(),
                idle: 40,
                speculative: 60,
                provider: "cloud".into(),
                region: "us-east-1".into(),
                allocatable: resources(4 * (kind % 8 + 1)),
                preemptible: 200,
                lowest_priority: 100,
            }));
        }
    }
    ShardSummary {
        total_machines: MACHINES,
        free_machines: pools.iter().map(|pool| pool.idle + pool.speculative).sum(),
        per_instance_type_counts: (0..INSTANCE_TYPES)
            .map(|kind| (instance_type(kind), MACHINES / INSTANCE_TYPES))
            .collect(),
        per_zone_counts: BTreeMap::from(ZONES.map(|zone| (zone.to_owned(), MACHINES / 3))),
        provider_address: "provider.invalid:7800".into(),
        providers: Vec::new(),
        pools,
    }
}

/// One in five asks for a type that no shard has, so the search for a donor finds nothing.
fn shortfall(number: i32) -> Shortfall {
    let kind = if number % 5 == 0 { INSTANCE_TYPES + number } else { number % INSTANCE_TYPES };
    Shortfall {
        requirements: vec![NodeSelectorRequirement {
            key: "node.kubernetes.io/instance-type".into(),
            operator: Operator::In.into(),
            values: vec![instance_type(kind)],
        }],
        deficit: resources(64),
        priority: 1_000 + number,
        age_cycles: 100,
        min_unit: resources(2),
        ..Default::default()
    }
}

pub(super) struct Shard {
    number: u32,
    report: ShardReport,
    /// The number of domains in its latest assignment set.
    pub(super) domains: usize,
}

impl Shard {
    /// Every tenth shard reports the most shortfalls that a report holds; the others report five.
    pub(super) fn new(number: u32) -> Self {
        let report = ShardReport {
            shard_id: id(number),
            shard_epoch: 1,
            shard_address: format!("{}.invalid:7780", id(number)),
            summary: Some(summary()),
            shortfalls: (0..if number.is_multiple_of(10) { 100 } else { 5 }).map(shortfall).collect(),
            capabilities: CAPABILITIES,
            restricted: true,
            ..Default::default()
        };
        Self { number, report, domains: 0 }
    }

    pub(super) fn next_report(&mut self) -> &ShardReport {
        self.report.cycle += 1;
        &self.report
    }

    /// Applies the coordinator's answer and returns whether to report again immediately. Rejects every
    /// instruction to lend machines, like a donor that finds no match.
    pub(super) fn answer(&mut self, ack: ReportAck) -> bool {
        let report = &mut self.report;
        report.coordinator_term = ack.coordinator_term;
        let clusters = if ack.want_full { CLUSTERS } else { 0 };
        report.cluster_ids = (0..clusters).map(|n| format!("cluster-{:03}-{n:03}", self.number)).collect();
        report.instruction_acks = (ack.instructions.into_iter())
            .map(|instruction| InstructAck {
                instruction_id: instruction.instruction_id,
                outcome: Outcome::RejectedInvalid.into(),
                reason: "no machine matches".into(),
                ..Default::default()
            })
            .collect();
        if let Some(set) = &ack.assignment {
            (report.assignment_revision, self.domains) = (set.revision, set.domains.len());
        }
        ack.more || ack.want_full || ack.assignment.is_some() || !report.instruction_acks.is_empty()
    }
}
