//! The entry points of [`Control`] that change the fleet policy.

use std::sync::Arc;

use bigfleet_decide::policy::PolicyFile;
use bigfleet_engine::fleet_policy::{FleetPolicy, Measure};
use bigfleet_proto::v1alpha1::PolicyStatus;
use bigfleet_types::{MachineState, UnixNanos};
use tracing::{error, info, warn};

use crate::audit::POLICY_KIND;
use crate::control::driver::Control;
use crate::control::machines::engine_sync::EngineSync;
use crate::control::state::inventory::record::Record;
use crate::io::{AuditRecord, Output};

impl Control {
    /// Sets, replaces or removes the fleet policy. It releases no machine, and started actions continue.
    pub fn set_fleet_policy(&mut self, now: UnixNanos, policy: Option<Arc<FleetPolicy>>) {
        self.inventory.keep_usage(policy.is_some(), now);
        self.engine.flushed().set_fleet_policy(policy.clone());
        let limits_dollars = policy.as_deref().is_some_and(|policy| {
            let of_clusters = policy.clusters.values().chain([&policy.defaults]).map(|rules| &rules.limits);
            of_clusters.chain([&policy.fleet_limits]).any(|limits| limits.contains_key(&Measure::Dollars))
        });
        let trusts_all = policy.as_deref().is_some_and(FleetPolicy::trusts_all);
        let has_freezes =
            policy.iter().chain(&self.ctx.fleet_policy.in_force).any(|one| !one.freezes.is_empty());
        self.ctx.fleet_policy.next_end = policy.as_ref().and_then(|policy| policy.next_end(now));
        self.ctx.fleet_policy.in_force = policy;
        if has_freezes {
            EngineSync!(self).refresh_where(now, |record| record.state() == MachineState::Configured);
        }
        if std::mem::replace(&mut self.ctx.fleet_policy.trusts_all, trusts_all) != trusts_all {
            EngineSync!(self).refresh_where(now, Record::has_used_disk);
        }
        if std::mem::replace(&mut self.ctx.fleet_policy.limits_dollars, limits_dollars) != limits_dollars {
            EngineSync!(self).refresh_where(now, Record::is_unpriced);
        }
        // They were decided under the previous policy.
        self.dispatch.queue.clear();
        self.sent.prices.end_refusals();
        self.effects.needs_cycle = true;
    }

    /// Applies the policy again once one of its rules has ended.
    pub(super) fn end_policy_rules(&mut self, now: UnixNanos) {
        if self.ctx.fleet_policy.next_end.is_some_and(|end| end <= now) {
            self.set_fleet_policy(now, self.ctx.fleet_policy.in_force.clone());
        }
    }

    /// Applies and audits a new content of the policy file, given with its SHA-256. After an error, the last valid
    /// policy stays in force.
    pub(super) fn policy_file_read(
        &mut self,
        now: UnixNanos,
        file: String,
        read: Result<(String, PolicyFile), String>,
    ) {
        self.ctx.metrics.policy_file_invalid.set(i64::from(read.is_err()));
        let (outcome, detail) = match read {
            Ok((sha256, policy)) => {
                let settings = &self.ownership.settings;
                let (id, has_coordinator) = (settings.id.as_str(), settings.report_interval.is_some());
                let lacks_share = policy.lacks_share(id, has_coordinator);
                info!(file, sha256, "fleet policy loaded");
                if lacks_share {
                    warn!(
                        file,
                        "this shard buys nothing, because the fleet policy has no entry fleet.shares.{id}"
                    );
                }
                let detail = format!("{file} has SHA-256 {sha256}");
                self.set_fleet_policy(now, Some(policy.for_shard(id, has_coordinator)));
                self.ctx.fleet_policy.file = PolicyStatus {
                    file,
                    sha256,
                    loaded_unix_nanos: now.0,
                    is_limited: policy.is_limited(),
                    lacks_share,
                    ..PolicyStatus::default()
                };
                ("success", detail)
            }
            Err(problem) => {
                error!("cannot reload the fleet policy: {problem}; the last valid one stays in force");
                self.ctx.fleet_policy.file.error.clone_from(&problem);
                ("invalid", problem)
            }
        };
        let record = Box::new(AuditRecord {
            cycle: self.ctx.cycle,
            decided_cycle: self.ctx.cycle,
            kind: POLICY_KIND,
            machine: String::new(),
            cluster: String::new(),
            reason: "policy_file",
            grace_seconds: 0,
            outcome,
            detail,
            operation_id: String::new(),
        });
        self.effects.outputs.push_back(Output::Audit { record, action: None });
    }
}
