//! Classifies the notes on verdicts. Shards up to release 0.3.0 send only their text.

use crate::v1alpha1::NoteKind;

/// How the notes of those shards begin. The first match counts.
const RELEASED_PREFIXES: [(&str, NoteKind); 4] = [
    ("the fleet policy limits this cluster", NoteKind::ClusterLimit),
    ("the fleet policy limits this shard", NoteKind::FleetLimit),
    ("the fleet policy ", NoteKind::PolicyRule),
    ("the pool ", NoteKind::PoolLimit),
];

impl NoteKind {
    /// This kind, or the one that `note` implies if its sender named none. `Unspecified` means that there is no note.
    #[must_use]
    pub fn or_of_text(self, note: &str) -> Self {
        if self != Self::Unspecified || note.is_empty() {
            return self;
        }
        let known = RELEASED_PREFIXES.iter().find(|(prefix, _)| note.starts_with(prefix));
        known.map_or(Self::Other, |(_, kind)| *kind)
    }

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_of_a_note_counts_only_if_the_shard_names_no_kind() {
        let limit = "the fleet policy limits this cluster to 3 machines, and it has 3 machines";
        assert_eq!(NoteKind::Other.or_of_text(limit), NoteKind::Other);
        assert_eq!(NoteKind::FleetLimit.or_of_text("other words"), NoteKind::FleetLimit);
        for (note, kind) in [
            (limit, NoteKind::ClusterLimit),
            ("the fleet policy limits this shard's on-demand and spot hosts to 7", NoteKind::FleetLimit),
            (
                "the fleet policy keeps the clusters with matching machines at their floors",
                NoteKind::PolicyRule,
            ),
            ("the pool general is limited to 4 machines", NoteKind::PoolLimit),
            ("the shard is paused", NoteKind::Other),
            ("", NoteKind::Unspecified),
        ] {
            assert_eq!(NoteKind::Unspecified.or_of_text(note), kind, "{note}");
        }
    }
}
