//! The flags behind [`Settings`], shared by `shard` and `all-in-one`.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_shard::options::Settings;
use bigfleet_types::{CapacityType, MachineState, duration};

use crate::command::Failure;
use crate::config::{Flag, Kind, Values};

const STUCK_BY_TYPE: &str =
    "bare-metal.create=6h,bare-metal.configure=1h,bare-metal.drain=4h,bare-metal.delete=1h";

/// The flags that [`settings`] reads.
pub(crate) const SETTINGS: &[Flag] = &[
    Flag {
        name: "incremental-reconcile",
        kind: Kind::Bool,
        default: Some("true"),
        help: "Ask a provider that returns a revision for its changes only",
    },
    Flag {
        name: "full-reconcile-interval",
        kind: Kind::PositiveDuration,
        default: Some("5m"),
        help: "The longest time between two full Lists when only changes are asked for",
    },
    Flag {
        name: "preempt-silent-after",
        kind: Kind::Duration,
        default: Some("0"),
        help: "Allow preemption from a cluster that has not been reporting for this long; 0 is never",
    },
    Flag {
        name: "max-failed-hosts",
        kind: Kind::Count(3),
        default: Some("10"),
        help: "Stop probing an offering whose repeated failures left this many hosts behind; a cluster stops at twice that",
    },
    Flag {
        name: "stuck-after-by-type",
        kind: Kind::Text,
        default: Some(STUCK_BY_TYPE),
        help: "Replaces --stuck-*-after for a capacity type: a list of TYPE.OPERATION=DURATION",
    },
    Flag {
        name: "audit-log-max-mb",
        kind: Kind::Count(0),
        default: Some("256"),
        help: "Rotate the audit log at this many MiB and keep 8 older files; 0 never rotates",
    },
];

/// Reads the flags of [`SETTINGS`].
pub(crate) fn settings(values: &Values) -> Result<Settings, Failure> {
    let mut settings = Settings::default();
    settings.audit.max_bytes = (values.count("audit-log-max-mb") as u64).saturating_mul(1 << 20);
    let control = &mut settings.control;
    control.incremental_reconcile = values.switch("incremental-reconcile");
    control.full_reconcile_interval = values.duration("full-reconcile-interval");
    control.silent_cluster_protection =
        Some(values.duration("preempt-silent-after")).filter(|d| !d.is_zero());
    control.max_failed_hosts = values.count("max-failed-hosts");
    let by_type = values.text("stuck-after-by-type");
    control.stuck_after_by_type = stuck_after_by_type(by_type)
        .map_err(|problem| Failure::Usage(format!("--stuck-after-by-type: {problem}")))?;
    Ok(settings)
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
        assert_eq!(stuck_after_by_type(STUCK_BY_TYPE), Ok(Settings::default().control.stuck_after_by_type));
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
