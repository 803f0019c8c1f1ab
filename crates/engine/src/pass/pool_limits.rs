//! What the limits of CapacityPools still allow in one pass.

use bigfleet_types::{ResourceName, pool};

use super::budgets::{Meter, PoolAccount, Room, Rooms, charge};
use super::context::Pass;
use crate::demand::Row;

impl Pass<'_> {
    /// A copy of the account of a row's pool; `None` if it has no pool with limits.
    pub(super) fn pool_account(&self, row: &Row) -> Option<PoolAccount> {
        let name = pool::name(row.need.group.as_str()).filter(|_| row.units.is_some())?;
        let pools = &self.fleet.reports.get(&row.cluster)?.pools;
        let (name, limits) = pools.get_key_value(name)?;
        if let Some(account) = self.budgets.pools.get(&(row.cluster, name.clone())) {
            return Some(account.clone());
        }
        let room = |limit: &pool::Limit| {
            let meter = match &*limit.name {
                pool::NODES => Meter::Machines,
                pool::DOLLARS => Meter::Dollars,
                resource => Meter::Dimension(self.symbols.dimensions.find(&ResourceName::new(resource))?),
            };
            Some(Room { meter, value: limit.limit, left: i128::from(limit.limit) - i128::from(limit.used) })
        };
        let mut limits =
            Some(limits.iter().filter_map(room).collect::<Rooms>()).filter(|all| !all.is_empty())?;
        let membership = &self.fleet.membership;
        for member in membership.of(row.cluster).iter().filter(|one| membership.info(one).node_use.is_none())
        {
            // A machine without attribution, or of a deleted pool, may belong to any pool until its Node shows which.
            let bought_for = pool::name(self.symbols.group(member.attribution));
            if self.symbols.is_unattributed(member.attribution)
                || bought_for.is_some_and(|own| own == &**name || !pools.contains_key(own))
            {
                charge(&mut limits, self.fleet.classes.get(member.class), 1);
            }
        }
        Some(PoolAccount { cluster: row.cluster, name: name.clone(), limits, holds_pods: false })
    }
}
