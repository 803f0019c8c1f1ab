//! Keeps the shard's elastic machines within its quota slices. A quota stops purchases; it never reclaims.
//!
//! Each Create is checked when it starts. While a slice is used up, its slots are also withheld from the
//! engine, so that verdicts and shortfalls show the demand as unmet.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_engine::{Action, ActionKind};
use bigfleet_proto::validate::saturating_count;
use bigfleet_types::{MachineState, UnixNanos};
use tracing::warn;

use crate::control::handler::handler;
use crate::control::machines::accounting::OwnershipAccounting;
use crate::control::machines::engine_sync::EngineSync;
use crate::control::state::inventory::record::{Record, offering_of};
use crate::control::state::{BufferedEngine, Context, Demand, Effects, Inventory, Ownership, Restrictions};
use crate::ownership::Slice;

handler! {
    /// Applies quotas to the engine's input and output.
    struct QuotaReviewer {
        reads { ctx: Context, demand: Demand, restrictions: Restrictions }
        writes { effects: Effects, inventory: Inventory, engine: BufferedEngine, ownership: Ownership }
    }
}

impl QuotaReviewer<'_> {
    /// Withholds the slots of the slices that are used up, and releases the others.
    pub(crate) fn review_quotas(&mut self, now: UnixNanos) {
        OwnershipAccounting!(self).settle_returned_quota();
        let (quotas, metrics) = (&mut self.ownership.quotas, &self.ctx.metrics);
        let may_release = quotas.reviewed.is_none_or(|at| now.since(at) >= self.ctx.config.cycle_interval);
        for usage in &mut quotas.slices {
            let Slice { provider, region, limit } = &usage.slice;
            let labels = [("provider", provider.clone()), ("region", region.clone())];
            metrics.quota_limit.get_or_create(&labels).set(i64::from(*limit));
            metrics.quota_used.get_or_create(&labels).set(saturating_count(usage.held + usage.lent).into());
            if usage.room() == 0 && usage.withheld.is_none() {
                warn!(
                    provider,
                    region,
                    limit,
                    "the quota is used up; no more elastic machines are bought in this region. Raise \
                         it with `bigfleet ctl set-quota`"
                );
                usage.withheld = Some(usage.obstacle(now, "is used up"));
                quotas.is_stale = true;
            } else if usage.room() > 0 && may_release {
                quotas.is_stale |= usage.withheld.take().is_some();
            }
        }
        debug_assert!(
            quotas.slices.iter().all(|usage| usage.room() > 0 || usage.withheld.is_some()),
            "the slots of every exhausted slice are withheld"
        );
        if !std::mem::take(&mut quotas.is_stale) {
            return;
        }
        quotas.reviewed = Some(now);
        EngineSync!(self).refresh_where(now, |record: &Record| record.state() == MachineState::Speculative);
        let mut offerings = BTreeSet::new();
        let classes =
            self.inventory.capacity_counts().from(0).filter(|(_, class)| !class.speculative.is_empty());
        let withheld =
            classes.filter_map(|(_, class)| Some((&class.sample, self.ownership.withholds(&class.sample)?)));
        let withheld = withheld.filter(|(slot, _)| offerings.insert(offering_of(slot)));
        self.ownership.quotas.withheld_offerings =
            withheld.map(|(slot, obstacle)| (slot.clone(), obstacle.clone())).collect();
    }

    /// Finds the gangs that do not fit in the quota left by the Needs before them.
    pub(crate) fn find_oversized_gangs(&mut self, now: UnixNanos, actions: &[Action]) {
        let (ownership, mut found) = (&*self.ownership, BTreeMap::new());
        let mut room = ownership.quotas.room();
        let actions = if room.is_empty() { &[] } else { actions };
        let atomic_group = |action: &Action| {
            let key = action.need_key.as_ref().filter(|key| self.demand.is_atomic(key))?;
            Some((key.cluster.clone(), key.group.clone()))
        };
        let go_together = |a: &Action, b: &Action| {
            a.need_key == b.need_key || atomic_group(a).is_some_and(|group| Some(group) == atomic_group(b))
        };
        for of_need in actions.chunk_by(go_together) {
            let (Some(key), Some(need)) = (&of_need[0].need_key, &of_need[0].need) else { continue };
            let mut left = room.clone();
            let purchases = of_need.iter().filter(|action| action.kind == ActionKind::Provision);
            let mut slots = purchases.filter_map(|action| self.inventory.machine(&action.machine));
            match slots.try_for_each(|slot| ownership.reserve_quota(&mut left, slot)) {
                Err(full) if need.profile.same().is_some() || self.demand.is_atomic(key) => {
                    let obstacle =
                        ownership.quotas.slices[full].obstacle(now, "has no room for the whole gang");
                    found.extend(
                        of_need.iter().filter_map(|one| Some((one.need_key.clone()?, obstacle.clone()))),
                    );
                }
                _ => room = left,
            }
        }
        self.ownership.quotas.oversized_gangs = found;
    }
}
