//! Lists: what is at rest, and what is gone.
//!
//! A List reaches the core as a difference from the one before it, whether the provider sent all machines or a delta. An
//! unchanged record is looked at again only when our own has changed since, or when it could not be judged then.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{Machine, MachineId, UnixNanos};
use tracing::{info, warn};

use super::Control;
use super::config::SETTLED_FOR;
use super::record::Record;
use super::schedule::Call;
use crate::io::{CallError, Known, Listing, Output, Refused, Reported};

/// When to ask for a List, and what earlier ones said.
#[derive(Debug)]
pub(super) struct Lists {
    /// When to ask next; `None` while one is on its way.
    pub(super) at: Option<UnixNanos>,
    asked: UnixNanos,
    /// When the last good one came.
    pub(super) last: Option<UnixNanos>,
    /// From when on the next one has to be a full one.
    full_at: UnixNanos,
    /// When one was last asked for ahead of its time.
    early: UnixNanos,
    failures: u32,
    /// What the good ones said; away while one is on its way.
    known: Box<Known>,
}

impl Default for Lists {
    fn default() -> Self {
        let long_ago = UnixNanos(i64::MIN);
        Self {
            at: Some(long_ago),
            asked: long_ago,
            last: None,
            full_at: long_ago,
            early: long_ago,
            failures: 0,
            known: Box::default(),
        }
    }
}

fn contradicts(record: &Record, theirs: &Machine) -> bool {
    theirs.state != record.state() || theirs.cluster != record.machine.cluster
}

impl Control {
    /// Asks for a List, if it is time.
    pub(super) fn ask_for_list(&mut self, now: UnixNanos) {
        if self.stopping || self.lists.at.is_none_or(|at| at > now) {
            return;
        }
        self.lists.at = None;
        self.lists.asked = now;
        let mut known = std::mem::take(&mut self.lists.known);
        if self.ownership.take_whole_list() {
            *known = Known::default();
        }
        let is_enough = now < self.lists.full_at && !self.removals.needs_full_list() && self.fleet.len() > 0;
        let is_delta = known.expect_delta(self.settings.incremental_reconcile && is_enough);
        let call = self.calls.open(Call::List { generation: self.fleet.generation(), is_delta });
        self.outputs.push_back(Output::List { call, known });
    }

    /// Asks for the next List at once, at most once a cycle interval. The Lists that the removal guard counts stay apart.
    pub(super) fn list_early(&mut self, now: UnixNanos) {
        if self.lists.at.is_some()
            && !self.removals.is_holding()
            && now.since(self.lists.early) >= self.config.cycle_interval
        {
            (self.lists.at, self.lists.early) = (Some(now), now);
        }
    }

    /// Asks for the next List at once, unless the removal guard needs its Lists apart.
    pub(super) fn list_now(&mut self, now: UnixNanos) {
        if self.lists.at.is_some() && !self.removals.is_holding() {
            self.lists.at = Some(now);
        }
    }

    /// A List came back.
    pub(super) fn listed(
        &mut self,
        now: UnixNanos,
        (generation, is_delta): (u64, bool),
        mut known: Box<Known>,
        result: Result<Listing, CallError>,
    ) {
        let Listing { whole, changed, gone, violations } = match result {
            Ok(listing) => listing,
            Err(error) => {
                self.lists.known = known;
                self.lists.failures = self.lists.failures.saturating_add(1);
                let pause =
                    Duration::from_secs(1 << self.lists.failures.min(4)).min(self.config.cycle_interval);
                // A provider that comes back may have lost its revisions.
                (self.lists.at, self.lists.full_at) = (Some(now.after(pause)), now);
                warn!(%error, ready = self.ready(), "the provider's List failed; the last known inventory stays");
                return;
            }
        };
        self.lists.failures = 0;
        self.lists.at = Some(self.lists.asked.after(self.config.cycle_interval).max(now));
        if !is_delta {
            self.lists.full_at = self.lists.asked.after(self.settings.full_reconcile_interval);
        }
        let first = self.lists.last.replace(now).is_none();
        if first {
            self.start_protection(now);
        }
        self.count_violations(&violations);
        self.safety_metrics.lists.get_or_create(&[("kind", if is_delta { "delta" } else { "full" })]).inc();

        if !is_delta {
            self.removals.has_nameless = changed.iter().any(|reported| reported.id.is_none());
        }
        let mut open = self.fleet.take_open();
        if whole {
            self.fleet.reserve(changed.len().saturating_sub(self.fleet.len()));
        }
        for Reported { id, record, violations } in changed {
            self.listed_one(now, generation, id.as_ref(), record.as_ref(), &violations);
            if let (Some(id), false) = (&id, first) {
                open.remove(id);
                self.share_record(&mut known, id);
            }
        }
        for id in &open {
            if let Some(machine) = known.get(id).cloned() {
                self.listed_before(now, generation, &machine, is_delta);
                self.share_record(&mut known, id);
            }
        }
        if whole {
            let held = self.fleet.iter().map(|(id, _)| id);
            self.removals.absent = held.filter(|id| !known.contains(id)).cloned().collect();
        } else {
            self.removals.absent.extend(gone.into_iter().chain(open));
        }
        if self.remove_missing(now, generation, &known, is_delta) && !is_delta {
            // If this List was cut short, no delta would bring the machines back.
            self.lists.full_at = now;
        }
        if is_delta && self.removals.is_holding() {
            self.lists.at = Some(now);
        }
        self.lists.known = known;
        self.review_ownership_after_list();
        if self.ownership.needs_whole_list() {
            self.list_now(now);
        }
        if first {
            info!(machines = self.fleet.len(), "first List applied");
            self.dirty = true;
            self.mark_all_resynced();
            self.ingest_waiting(now);
        }
    }

    /// Keeps one copy of a record on which we and the provider agree.
    fn share_record(&self, known: &mut Known, id: &MachineId) {
        if let Some(record) = self.fleet.get(id) {
            known.share(&record.machine);
        }
    }

    /// A record that this List did not change, of a machine that changed here or could not be judged.
    fn listed_before(&mut self, now: UnixNanos, generation: u64, theirs: &Arc<Machine>, is_delta: bool) {
        let id = &theirs.id;
        // A delta does not confirm what it leaves out: a lost change must not undo a binding or bring back a machine.
        if is_delta
            && self.fleet.get(id).is_none_or(|record| record.flight.is_none() && contradicts(record, theirs))
        {
            self.fleet.reopen(id);
            return self.gets.recheck(id.clone());
        }
        self.listed_one(now, generation, Some(id), Ok(theirs), &[]);
    }

    /// One record, in the order of its guards.
    fn listed_one(
        &mut self,
        now: UnixNanos,
        generation: u64,
        id: Option<&MachineId>,
        theirs: Result<&Arc<Machine>, &Refused>,
        violations: &[&'static str],
    ) {
        if let Some((id, record)) = id.and_then(|id| Some((id, self.fleet.get(id)?))) {
            // Its watch sees more than a List does. When that ends, the next List is heard.
            if record.flight.is_some() {
                return;
            }
            let stale = record.changed > generation;
            let settled = now.since(record.settled) < SETTLED_FOR;
            let contradicts = theirs.is_ok_and(|theirs| contradicts(record, theirs));
            if stale || (contradicts && settled) {
                self.fleet.reopen(id);
                if contradicts {
                    self.gets.recheck(id.clone());
                }
                return;
            }
        }
        // One that comes back would else count beside its replacement until the List notices.
        if let Some(id) = id.filter(|id| self.removals.is_denied(now, id)) {
            return self.fleet.reopen(id);
        }
        if let Some(id) = id.filter(|id| self.fleet.get(id).is_none() && self.ownership.list_may_predate(id))
        {
            return self.fleet.reopen(id);
        }
        self.count_violations(violations);
        match theirs {
            Ok(machine) => {
                self.adopt(now, machine);
                self.fleet.settle(&machine.id);
            }
            Err(refused) => self.refuse(now, id, refused),
        }
    }
}
