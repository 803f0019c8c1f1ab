//! Slots that cannot be launched now.

use std::time::{Duration, Instant};

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::CapacityType;
use parking_lot::Mutex;
use schemars::JsonSchema;
use serde::Deserialize;

/// How long the slots of a refused launch stay unavailable.
pub(crate) const KEPT: Duration = Duration::from_secs(180);

/// Slots that cannot be launched now. A slot matches if it matches every field that is set.
#[derive(Debug, Clone, PartialEq, Eq, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Unavailable {
    /// The cause and its remedy. Users see it in the Events of their pods.
    pub reason: String,
    /// The node class; empty for all.
    #[serde(default)]
    pub node_class: String,
    /// The zone; empty for all.
    #[serde(default)]
    pub zone: String,
    /// `on-demand`, `spot`, `reserved` or `bare-metal`; unspecified for all.
    #[serde(default, deserialize_with = "crate::instance::capacity_type::deserialize")]
    #[schemars(with = "Option<String>", skip_serializing_if = "unspecified")]
    pub capacity_type: CapacityType,
    /// The instance types; empty for all.
    #[serde(default)]
    pub instance_types: Vec<String>,
}

fn unspecified(capacity_type: &CapacityType) -> bool {
    *capacity_type == CapacityType::Unspecified
}

impl Unavailable {
    /// Covers all slots. Set fields to narrow it.
    #[must_use]
    pub fn all(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), ..Self::default() }
    }

    /// Covers the slots of one node class.
    #[must_use]
    pub fn node_class(name: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { node_class: name.into(), ..Self::all(reason) }
    }

    /// Covers the slots with the node class, instance type, zone and capacity type of `machine`.
    #[must_use]
    pub fn offering(machine: &pb::Machine, reason: impl Into<String>) -> Self {
        Self {
            zone: machine.zone.clone(),
            capacity_type: CapacityType::from_number(machine.capacity_type).unwrap_or_default(),
            instance_types: vec![machine.instance_type.clone()],
            ..Self::node_class(&machine.node_class, reason)
        }
    }

    /// Whether `machine` matches.
    #[must_use]
    pub fn covers(&self, machine: &pb::Machine) -> bool {
        (self.node_class.is_empty() || self.node_class == machine.node_class)
            && (self.zone.is_empty() || self.zone == machine.zone)
            && (unspecified(&self.capacity_type)
                || i32::from(self.capacity_type as u8) == machine.capacity_type)
            && (self.instance_types.is_empty() || self.instance_types.contains(&machine.instance_type))
    }

    pub(crate) fn wire(self) -> pb::Unavailable {
        let Self { reason, node_class, zone, capacity_type, instance_types } = self;
        let reason = if reason.is_empty() { "no reason was given".to_owned() } else { reason };
        pb::Unavailable {
            reason,
            node_class,
            zone,
            capacity_type: i32::from(capacity_type as u8),
            instance_types,
        }
    }

    fn scope(&self) -> (&str, &str, CapacityType, &[String]) {
        (&self.node_class, &self.zone, self.capacity_type, &self.instance_types)
    }
}

/// The refusals of the last three minutes, each with its end.
#[derive(Debug, Default)]
pub(crate) struct Refusals(Mutex<Vec<(Unavailable, Instant)>>);

impl Refusals {
    pub(crate) fn add(&self, entry: Unavailable, now: Instant) {
        let mut entries = self.0.lock();
        entries.retain(|(known, end)| now < *end && known.scope() != entry.scope());
        entries.push((entry, now + KEPT));
    }

    pub(crate) fn current(&self, now: Instant) -> Vec<Unavailable> {
        self.0.lock().iter().filter(|(_, end)| now < *end).map(|(entry, _)| entry.clone()).collect()
    }

    /// Forgets the refusals of a node class whose recipe has changed, because the change may be their remedy.
    pub(crate) fn forget(&self, node_class: &str) {
        self.0.lock().retain(|(entry, _)| entry.node_class != node_class);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_refusal_of_a_scope_is_kept_for_three_minutes() {
        let (refusals, now) = (Refusals::default(), Instant::now());
        refusals.add(Unavailable::node_class("a", "first"), now);
        refusals.add(Unavailable::node_class("a", "second"), now);
        assert_eq!(
            refusals.current(now + Duration::from_secs(179)),
            [Unavailable::node_class("a", "second")]
        );
        assert_eq!(refusals.current(now + Duration::from_secs(180)), []);
    }
}
