//! Keeps the machines of a cluster's CapacityPools apart.

use bigfleet_types::placement::NodeReport;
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
    /// The tag of a coming machine, after those of all rows. If its pool was deleted or renamed it has none, so that its pods
    /// wait for it in their next pool.
    pub(super) fn of_machine(&mut self, group: &'a str, report: Option<&NodeReport>) -> PoolTag {
        let has_row = pool::split(group).0.is_some_and(|identity| self.0.contains(&identity));
        let is_deleted =
            pool::name(group).zip(report).is_some_and(|(name, report)| !report.pools.contains_key(name));
        if is_deleted && !has_row { PoolTag::default() } else { self.of(group) }
    }

    pub(super) fn of(&mut self, group: &'a str) -> PoolTag {
        let (Some(identity), _) = pool::split(group) else { return PoolTag::default() };
        let known = self.0.iter().position(|known| *known == identity).map(|at| at + 1);
        PoolTag(known.unwrap_or_else(|| {
            self.0.push(identity);
            self.0.len()
        }))
    }
}
