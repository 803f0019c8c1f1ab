//! The shard's flags for the policy, reconciliation, failure handling and log rotation, which `shard` and `all-in-one` share.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_shard::options::Options;
use bigfleet_types::{CapacityType, MachineState, duration};

use crate::config::kind::{AnyDuration, Count, FilePath, Optional, PositiveDuration, Switch, Text};
use crate::config::settings;
use crate::outcome::Failure;

const STUCK_BY_TYPE: &str =
    "bare-metal.create=6h,bare-metal.configure=1h,bare-metal.drain=4h,bare-metal.delete=1h";

settings! {
    pub(crate) struct TuningFlags {
        /// File with the fleet policy: limits, floors, priority ceilings and preemption rates. It is reloaded when it changes
        "policy-file" => policy_file: Optional<FilePath> = "",
        /// Ask the provider only for changes since the last List, if it supports revisions
        "incremental-reconcile" => incremental_reconcile: Switch = "true",
        /// Maximum time between two full Lists with --incremental-reconcile
        "full-reconcile-interval" => full_reconcile_interval: PositiveDuration = "5m",
        /// Allow preemption from a cluster that has not reported for this long; 0 means never
        "preempt-silent-after" => preempt_silent_after: AnyDuration = "0",
        /// Stop retrying an offering once its repeated failures have left this many Failed hosts, and a cluster at
        /// twice as many; at least 3
        "max-failed-hosts" => max_failed_hosts: Count<usize, 3> = "10",
        /// Time after which a Failed machine is released, if its provider supports that. 0 means never, and also keeps
        /// the bare-metal and reserved hosts of dead nodes
        "release-failed-after" => release_failed_after: AnyDuration = "2m",
        /// Wait between a Create and the first Configure, for a provider whose Create ends before the host has booted
        "configure-delay" => configure_delay: AnyDuration = "0",
        /// Overrides of the --stuck-*-after flags for a capacity type, as comma-separated TYPE.OPERATION=DURATION
        "stuck-after-by-type" => stuck_after_by_type: Text = STUCK_BY_TYPE,
        /// Size in MiB at which the audit log is rotated; 8 older files are kept. 0 disables rotation
        "audit-log-max-mb" => audit_log_max_mb: Count<u64> = "256",
    }
}

impl TuningFlags {
    pub(crate) fn apply(&self, options: &mut Options) -> Result<(), Failure> {
        options.policy_fallback = self.policy_file.as_deref().map(super::policy::read_valid).transpose()?;
        options.policy_file.clone_from(&self.policy_file);
        options.audit_log_max_bytes = self.audit_log_max_mb.saturating_mul(1 << 20);
        let control = &mut options.control;
        control.incremental_reconcile = self.incremental_reconcile;
        control.full_reconcile_interval = self.full_reconcile_interval;
        control.silent_cluster_protection = Some(self.preempt_silent_after).filter(|after| !after.is_zero());
        control.max_failed_hosts = self.max_failed_hosts;
        control.release_failed_after = Some(self.release_failed_after).filter(|after| !after.is_zero());
        control.configure_delay = self.configure_delay;
        control.stuck_after_by_type = stuck_after_by_type(&self.stuck_after_by_type)
            .map_err(|problem| Failure::Usage(format!("--stuck-after-by-type: {problem}")))?;
        Ok(())
    }
}

fn stuck_after_by_type(text: &str) -> Result<BTreeMap<(CapacityType, MachineState), Duration>, String> {
    let entry = |entry: &str| {
        let parts = entry.split_once('=').and_then(|(key, limit)| Some((key.trim().split_once('.')?, limit)));
        let ((capacity, operation), limit) = parts.ok_or_else(|| {
            format!("{entry:?} is not TYPE.OPERATION=DURATION, such as bare-metal.create=4h")
        })?;
        let types =
            [CapacityType::BareMetal, CapacityType::Reserved, CapacityType::OnDemand, CapacityType::Spot];
        let capacity = types.into_iter().find(|known| known.label() == Some(capacity)).ok_or_else(|| {
            format!("{capacity:?} is not a capacity type; use bare-metal, reserved, on-demand or spot")
        })?;
        let state = match operation {
            "create" => MachineState::Creating,
            "configure" => MachineState::Configuring,
            "drain" => MachineState::Draining,
            "delete" => MachineState::Deleting,
            _ => {
                return Err(format!(
                    "{operation:?} is not an operation; use create, configure, drain or delete"
                ));
            }
        };
        match duration::parse(limit.trim()) {
            Ok(Duration::ZERO) => Err(format!("the duration in {entry:?} must be above zero")),
            Ok(limit) => Ok(((capacity, state), limit)),
            Err(error) => Err(format!("the duration in {entry:?}: {error}")),
        }
    };
    text.split(',').map(str::trim).filter(|entry| !entry.is_empty()).map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_text_is_the_default_of_the_library() {
        assert_eq!(
            stuck_after_by_type(STUCK_BY_TYPE),
            Ok(bigfleet_shard::control::Config::default().stuck_after_by_type)
        );
        assert_eq!(stuck_after_by_type(""), Ok(BTreeMap::new()));
    }

    #[test]
    fn a_bad_entry_is_named_with_what_is_allowed() {
        for (text, expected) in [
            ("bare-metal=4h", "TYPE.OPERATION=DURATION"),
            ("spot.create=1m, metal.create=4h", "\"metal\" is not a capacity type; use bare-metal"),
            ("spot.boot=4h", "\"boot\" is not an operation; use create"),
            ("spot.create=soon", "the duration in \"spot.create=soon\""),
            ("spot.create=0s", "above zero"),
        ] {
            let problem = stuck_after_by_type(text).unwrap_err();
            assert!(problem.contains(expected), "{text}: {problem}");
        }
    }
}
