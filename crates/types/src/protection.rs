//! What protects a node from preemption.

use std::fmt;

/// One kind of protection. Only the fleet policy can tell preemption to ignore it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Protection {
    /// A pod would lose its work: it runs to completion, or has no controller.
    Jobs,
    /// A disruption budget does not allow the evictions.
    Budgets,
    /// The node or one of its pods is marked as not to be disrupted.
    Annotations,
    /// The node holds a claimed local volume.
    Volumes,
}

impl Protection {
    /// Every kind, the least harmful to ignore first.
    pub const ALL: [Self; 4] = [Self::Jobs, Self::Budgets, Self::Annotations, Self::Volumes];

    /// The name in a policy file.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Jobs => "jobs",
            Self::Budgets => "budgets",
            Self::Annotations => "annotations",
            Self::Volumes => "volumes",
        }
    }

    fn description(self) -> &'static str {
        match self {
            Self::Jobs => "running Jobs or pods without a controller",
            Self::Budgets => "disruption budgets",
            Self::Annotations => "annotations such as do-not-disrupt",
            Self::Volumes => "claimed local volumes",
        }
    }

    fn bit(self) -> u8 {
        1 << self as u8
    }
}

/// A set of [`Protection`]s. Sets are ordered by their most harmful member. It displays as a phrase for users.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Protections(u8);

impl Protections {
    /// The empty set.
    pub const NONE: Self = Self(0);

    /// Whether it has no member.
    #[must_use]
    pub fn is_empty(self) -> bool {
        self == Self::NONE
    }

    /// Whether `kind` is a member.
    #[must_use]
    pub fn contains(self, kind: Protection) -> bool {
        self.0 & kind.bit() != 0
    }

    /// The members that `ignored` lacks.
    #[must_use]
    pub fn without(self, ignored: Self) -> Self {
        Self(self.0 & !ignored.0)
    }

    /// The members, in the order of [`Protection::ALL`].
    pub fn iter(self) -> impl Iterator<Item = Protection> {
        Protection::ALL.into_iter().filter(move |kind| self.contains(*kind))
    }
}

impl Extend<Protection> for Protections {
    fn extend<I: IntoIterator<Item = Protection>>(&mut self, kinds: I) {
        kinds.into_iter().for_each(|kind| self.0 |= kind.bit());
    }
}

impl FromIterator<Protection> for Protections {
    fn from_iter<I: IntoIterator<Item = Protection>>(kinds: I) -> Self {
        let mut all = Self::NONE;
        all.extend(kinds);
        all
    }
}

impl fmt::Display for Protections {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.iter().map(Protection::description)).join(", and "))
    }
}
