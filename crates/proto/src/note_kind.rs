//! Classifies the notes on verdicts.

use crate::v1alpha1::NoteKind;

impl NoteKind {
    /// Whether it is a limit of the fleet policy, for the cluster or for the fleet.
    #[must_use]
    pub fn is_policy_limit(self) -> bool {
        matches!(self, Self::ClusterLimit | Self::FleetLimit)
    }

    /// Whether it is any rule of the fleet policy.
    #[must_use]
    pub fn is_policy_rule(self) -> bool {
        self.is_policy_limit() || self == Self::PolicyRule
    }
}
