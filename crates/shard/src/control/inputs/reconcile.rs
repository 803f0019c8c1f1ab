//! Reconciles the inventory with the provider's Lists.
//!
//! A List reaches the core as a difference from the previous one, whether the provider sent all machines or a
//! delta. An unchanged record is examined again only if the local record has changed since, or if it could
//! not be applied then.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{ClusterId, HostNotice, Machine, MachineId, MachineState, UnixNanos};
use tracing::warn;

use crate::control::effects::messages::OperatorSender;
use crate::control::handler::handler;
use crate::control::inputs::removals::RemovalHandler;
use crate::control::machines::engine_sync::EngineSync;
use crate::control::machines::observe::Observer;
use crate::control::state::config::SETTLED_FOR;
use crate::control::state::inventory::record::Record;
use crate::control::state::ownership::evidence::Account;
use crate::control::state::restrictions::unavailable::covers;
use crate::control::state::{
    BufferedEngine, Context, Demand, Effects, Inventory, Operators, Ownership, Placement, Providers,
    Reconcile, Restrictions, Sessions, ShortfallTracker, Tombstones,
};
use crate::io::{CallError, Known, Listing, Refused, Reported};
use crate::ownership::Stage;

handler! {
    /// Applies the provider's responses to List calls.
    struct ListHandler {
        reads { ctx: Context, sessions: Sessions, demand: Demand }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            restrictions: Restrictions,
            tombstones: Tombstones,
            placement: Placement,
            operators: Operators,
            providers: Providers,
            reconcile: Reconcile,
            shortfalls: ShortfallTracker,
        }
    }
}

impl ListHandler<'_> {
    /// Applies the result of a List and schedules the next one.
    pub(crate) fn on_list_result(
        &mut self,
        now: UnixNanos,
        at: usize,
        (generation, is_delta): (u64, bool),
        mut known: Box<Known>,
        result: Result<Listing, CallError>,
    ) {
        let ready = self.reconcile.is_ready();
        let lists = &mut self.reconcile.sources[at].lists;
        let Listing { whole, changed, gone, violations } = match result {
            Ok(listing) => listing,
            Err(error) => {
                lists.known = known;
                lists.failures = lists.failures.saturating_add(1);
                let pause =
                    Duration::from_secs(1 << lists.failures.min(4)).min(self.ctx.config.cycle_interval);
                // The next List is a full one, because a provider that restarts may have lost its revisions.
                (lists.at, lists.full_at) = (Some(now.after(pause)), now);
                warn!(
                    %error, ready,
                    provider = %self.providers.all[at].name,
                    "the provider's List failed; keeping the last known inventory and retrying"
                );
                return;
            }
        };
        lists.failures = 0;
        lists.at = Some(lists.asked.after(self.ctx.config.cycle_interval).max(now));
        if !is_delta {
            lists.full_at = lists.asked.after(self.ctx.config.full_reconcile_interval);
        }
        lists.awaits_whole &= !whole;
        let first = lists.last.replace(now).is_none();

        self.set_releases_failed(
            at,
            known.releases_failed() && self.ctx.config.release_failed_after.is_some(),
        );
        self.set_unavailable(now, at, &known);
        self.set_wipes_disks(now, at, known.wipes_disks());
        self.ctx.count_violations(&violations);
        self.ctx.metrics.lists.get_or_create(&[("kind", if is_delta { "delta" } else { "full" })]).inc();

        if !is_delta {
            self.reconcile.sources[at].removals.has_record_without_id =
                changed.iter().any(|reported| reported.id.is_none());
        }
        let mut unverified = self.inventory.take_unverified(|id| self.providers.position(id) == at);
        if whole {
            let held = self.inventory.gauges().of_provider(&self.providers.all[at].name).machines;
            self.inventory.reserve(changed.len().saturating_sub(usize::try_from(held).unwrap_or(0)));
        }
        for Reported { id, record, violations } in changed {
            self.apply_record(now, generation, id.as_ref(), record.as_ref(), &violations);
            if let (Some(id), false) = (&id, first) {
                unverified.remove(id);
                self.share_record(&mut known, id);
            }
        }
        for id in &unverified {
            if let Some(machine) = known.get(id).cloned() {
                self.apply_unchanged(now, generation, &machine, is_delta);
                self.share_record(&mut known, id);
            }
        }
        if whole {
            let held = self.inventory.iter().map(|(id, _)| id).filter(|id| self.providers.position(id) == at);
            self.reconcile.sources[at].removals.absent =
                held.filter(|id| !known.contains(id)).cloned().collect();
        } else {
            self.reconcile.sources[at].removals.absent.extend(gone.into_iter().chain(unverified));
        }
        if RemovalHandler!(self).remove_missing(now, at, generation, &known, is_delta) && !is_delta {
            // If this List was incomplete, no delta would bring the machines back.
            self.reconcile.sources[at].lists.full_at = now;
        }
        if is_delta && self.reconcile.sources[at].removals.is_holding() {
            self.reconcile.sources[at].lists.at = Some(now);
        }
        let is_listed = |id: &MachineId| self.providers.position(id) != at || known.contains(id);
        self.ownership.evidence.foreign.retain(|id, _| is_listed(id));
        self.ownership.evidence.disowned.retain(|id, _| is_listed(id));
        self.reconcile.sources[at].lists.known = known;
        self.review_ownership_after_list();
        if self.reconcile.sources[at].lists.needs_whole {
            self.reconcile.sources[at].list_now(now);
        }
    }

    fn set_unavailable(&mut self, now: UnixNanos, at: usize, known: &Known) {
        let name = &self.providers.all[at].name;
        let changed = self.restrictions.unavailable.replace(now, name, known.unavailable());
        if !changed.is_empty() {
            EngineSync!(self)
                .refresh_stock(now, |machine| changed.iter().any(|entry| covers(entry, machine)));
        }
    }

    fn set_wipes_disks(&mut self, now: UnixNanos, at: usize, wipes: bool) {
        let (wiping, name) = (&mut self.restrictions.wiping_providers, &self.providers.all[at].name);
        let has_changed = if wipes { wiping.insert(name.clone()) } else { wiping.remove(name) };
        if has_changed {
            EngineSync!(self)
                .refresh_where(now, |record| record.has_used_disk() && record.machine.provider() == &**name);
        }
    }

    /// Operators report on a Failed machine only if it can be released, so they must learn of a change.
    fn set_releases_failed(&mut self, at: usize, releases: bool) {
        let (able, name) = (&mut self.inventory.releases_failed, &self.providers.all[at].name);
        let has_changed = if releases { able.insert(name.clone()) } else { able.remove(name) };
        if !has_changed {
            return;
        }
        let machines: Vec<_> = self.inventory.unusable().map(|record| record.machine.clone()).collect();
        for machine in &machines {
            if let Some(cluster) = &machine.cluster {
                OperatorSender!(self).send_node_state(cluster, machine, machine.state);
            }
        }
    }

    /// Saves memory by sharing one copy of a record between the inventory and the List cache, if they are
    /// equal.
    fn share_record(&self, known: &mut Known, id: &MachineId) {
        if let Some(record) = self.inventory.get(id) {
            known.share(&record.machine);
        }
    }

    /// Applies a record that this List did not change, for a machine that changed locally or is unverified.
    fn apply_unchanged(&mut self, now: UnixNanos, generation: u64, theirs: &Arc<Machine>, is_delta: bool) {
        let id = &theirs.id;
        // A delta does not confirm the records that it omits. A lost change must not undo a binding or
        // restore a machine.
        if is_delta
            && self
                .inventory
                .get(id)
                .is_none_or(|record| record.in_flight.is_none() && contradicts(record, theirs))
        {
            self.inventory.mark_unverified(id);
            return self.providers.recheck(id);
        }
        self.apply_record(now, generation, Some(id), Ok(theirs), &[]);
    }

    /// Applies one record, unless the local state is likely to be newer.
    fn apply_record(
        &mut self,
        now: UnixNanos,
        generation: u64,
        id: Option<&MachineId>,
        theirs: Result<&Arc<Machine>, &Refused>,
        violations: &[&'static str],
    ) {
        // An operation in flight may be evicting pods, and must stop at once.
        if let Some(machine) =
            theirs.ok().filter(|theirs| theirs.launch.host_notice == Some(HostNotice::Disowned))
        {
            return Observer!(self).adopt(now, machine);
        }
        if let Some((id, record)) = id.and_then(|id| Some((id, self.inventory.get(id)?))) {
            // Polling is fresher than a List. The next List applies once the operation has ended.
            if record.in_flight.is_some() {
                return;
            }
            let stale = record.changed > generation;
            // A Get is fresher than a List, so it decides about a host, and about a machine that has just changed.
            let is_foreign = theirs.is_ok_and(|theirs| theirs.other_owner().is_some());
            // A lagging List may show a host that was lent and has come back as still the borrower's.
            let is_foreign = is_foreign
                && !(record.state() == MachineState::Idle && self.ownership.owns_unbound(&record.machine));
            let needs_get = now.since(record.settled) < SETTLED_FOR || (record.is_billed() && !is_foreign);
            let contradicts = theirs.is_ok_and(|theirs| contradicts(record, theirs));
            if stale || (contradicts && needs_get) {
                self.inventory.mark_unverified(id);
                if contradicts {
                    self.providers.recheck(id);
                }
                return;
            }
        }
        let source = |id| &self.reconcile.sources[self.providers.position(id)];
        // A removed machine that a lagging List restored would be counted beside its replacement.
        if let Some(id) = id.filter(|id| source(id).removals.is_denied(now, id)) {
            return self.inventory.mark_unverified(id);
        }
        if let Some(machine) = theirs.ok().filter(|theirs| self.restores_binding(theirs)) {
            self.ownership.awaited.insert(machine.id.clone());
        }
        // The List may be older than this shard's ownership of the machine.
        let may_predate = |id| source(id).lists.needs_whole || self.ownership.awaits(id);
        if let Some(id) = id.filter(|id| self.inventory.get(id).is_none() && may_predate(id)) {
            return self.inventory.mark_unverified(id);
        }
        self.ctx.count_violations(violations);
        match theirs {
            Ok(machine) => {
                Observer!(self).adopt(now, machine);
                self.inventory.mark_verified(&machine.id);
            }
            Err(refused) => Observer!(self).reject_record(now, id, refused),
        }
    }

    /// Whether a record would return a machine to the cluster that it has left for another shard. A stale List does so.
    fn restores_binding(&self, theirs: &Machine) -> bool {
        // Tombstones end with the process. After a start, the stored loans show the machines that were lent, and one that
        // was borrowed and returned is missing from the first List.
        let is_lent = || {
            let mut all = self.ownership.state.transfers.lendings().values();
            all.any(|one| {
                !matches!(one.stage, Stage::Draining { .. }) && one.machines.contains_key(theirs.id.as_str())
            })
        };
        theirs.cluster.as_ref().is_some_and(|cluster| {
            self.inventory.get(&theirs.id).is_none()
                && !self.ownership.arriving.contains(cluster)
                && self.ownership.owns(theirs)
                && !self.ownership.owns_unbound(theirs)
                && (self.ctx.cycle > 0 || self.tombstones.contains(cluster, &theirs.id) || is_lent())
        })
    }

    /// After a List: repeats the Gets that failed, describes lent machines, and forgets clusters that have no
    /// session, no machine and no demand.
    fn review_ownership_after_list(&mut self) {
        let ownership = &mut *self.ownership;
        // A borrowed machine that a List omits would be returned as unused, and a victim would be lent as drained.
        let transfers = &ownership.state.transfers;
        let drains = transfers.lendings().values().filter(|one| matches!(one.stage, Stage::Draining { .. }));
        let victims = drains.flat_map(|lending| lending.machines.keys());
        let victims = victims.filter(|id| self.reconcile.listed(&self.providers.routes, id).is_none());
        let unlisted =
            transfers.borrowed().keys().chain(victims).filter(|id| self.inventory.get_by_str(id).is_none());
        ownership.awaited.extend(
            unlisted.take_while(|_| self.reconcile.is_complete()).map(|id| MachineId::trusted(id.as_str())),
        );
        ownership.awaited.iter().for_each(|id| self.providers.recheck(id));
        for id in ownership.state.transfers.lent() {
            if !ownership.loans.lent.contains_key(id)
                && let Some(machine) = self.reconcile.listed(&self.providers.routes, id)
            {
                ownership.loans.lent.insert(id.clone(), machine.clone());
            }
        }
        let clusters = ownership.state.clusters.len();
        // A provider that is briefly empty at start-up must not erase the set of served clusters.
        if self.inventory.len() > 0 && self.reconcile.is_complete() {
            ownership.state.clusters.retain(|cluster| {
                let cluster = ClusterId::trusted(cluster.as_str());
                // The coordinator must know of demand that is still served, or it could not say that the cluster has moved.
                self.sessions.of(&cluster).is_some()
                    || self.inventory.of(&cluster).next().is_some()
                    || self.demand.has_rows(&cluster)
                    // The List may have omitted its machines.
                    || ownership.evidence.account(&cluster) == Account::Unaccounted
            });
        }
        ownership.version += u64::from(ownership.state.clusters.len() < clusters);
    }
}

fn contradicts(record: &Record, theirs: &Machine) -> bool {
    // A record that is overruled anyway is not worth a Get after every List.
    let is_overruled =
        record.host.is_disputed() && matches!(theirs.state, MachineState::Idle | MachineState::Speculative);
    !is_overruled && (theirs.state != record.state() || theirs.cluster != record.machine.cluster)
}
