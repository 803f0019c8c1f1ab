//! Plants bugs by changing what a core is given or sends, as the faulty code would.

use bigfleet_proto::v1alpha1::coordinator_instruction::Payload;
use bigfleet_proto::v1alpha1::{ClusterOwner, ReportAck, ShardReport, TransferPhase};
use bigfleet_shard::control::Control;
use bigfleet_types::UnixNanos;

use super::Link;
use crate::coordinator::Coordinator;
use crate::drill::Defect;
use crate::scenario::{Bug, index_of, shard_id};

impl Link {
    /// Returns the time to give the core with a policy. A core without one takes it for when its buckets were empty.
    pub(super) fn plant_on_reload(&self, now: UnixNanos, control: &mut Control) -> UnixNanos {
        if self.defect != Some(Defect::ReloadRefillsRate) {
            return now;
        }
        control.set_fleet_policy(now, None);
        UnixNanos(0)
    }

    pub(super) fn plant_in_report(&self, report: &mut ShardReport) {
        report.recovering &= self.defect != Some(Defect::TwinReplacesIncumbent) || self.index == self.shard;
    }

    pub(super) fn plant_in_answer(&self, ack: &mut ReportAck, coordinator: &Coordinator) {
        match self.defect {
            Some(Defect::ForgetLoans) => ack.restored_transfers.clear(),
            Some(Defect::AdoptBeforeRelease) => {
                let id = shard_id(self.shard);
                let bound = coordinator.state().clusters(None).filter(|(_, owner)| owner.as_str() == id);
                let moved = bound.filter(|(cluster, _)| index_of(cluster.as_str()) != self.shard);
                ack.cluster_owners.extend(moved.map(|(cluster, _)| ClusterOwner {
                    cluster_id: cluster.to_string(),
                    shard_id: id.clone(),
                    generation: 1,
                    shard_address: self.index.to_string(),
                }));
            }
            _ => {}
        }
    }

    pub(super) fn plant_on_receipt(&self, ack: &mut ReportAck) {
        if self.bug == Some(Bug::NoEpochFence) {
            ack.coordinator_term = self.highest_term;
        }
        for instruction in &mut ack.instructions {
            instruction.coordinator_term = instruction.coordinator_term.max(ack.coordinator_term);
            if let Some(Payload::TransferOwnership(step)) = &mut instruction.payload
                && (self.bug, step.phase()) == (Some(Bug::DonorTakesBack), TransferPhase::Close)
            {
                step.machine_ids.clear();
            }
        }
    }
}
