//! Keeps the machines of a cluster's CapacityPools apart.

use bigfleet_types::pool;

/// The identity of a pool as a number, within one cluster and pass. The default stands for no pool.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct PoolTag(usize);

impl PoolTag {
    /// Whether a row of one may use a machine of the other. A machine without a pool gets that of its first row.
    pub(super) fn shares_with(self, other: Self) -> bool {
        self == other || self.0.min(other.0) == 0
    }

    pub(super) fn or(self, other: Self) -> Self {
        if self.0 == 0 { other } else { self }
    }
}

/// The identities that have been given a tag.
#[derive(Debug, Default)]
pub(super) struct PoolTags<'a>(Vec<&'a str>);

impl<'a> PoolTags<'a> {
    pub(super) fn of(&mut self, group: &'a str) -> PoolTag {
        let (Some(identity), _) = pool::split(group) else { return PoolTag::default() };
        let known = self.0.iter().position(|known| *known == identity).map(|at| at + 1);
        PoolTag(known.unwrap_or_else(|| {
            self.0.push(identity);
            self.0.len()
        }))
    }
}
