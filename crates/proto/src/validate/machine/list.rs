//! Ingests a provider's successive List responses, skipping unchanged records.
//!
//! Most records do not change between Lists. A record is parsed and validated only if the keyed digest of its bytes
//! differs from that of the previous record with the same id.

use std::hash::RandomState;
use std::sync::Arc;

use bigfleet_types::{Machine, MachineId, provider};
use bytes::Bytes;
use hashbrown::{HashMap, HashSet, HashTable, hash_table};
use prost::Message as _;

use super::check::check;
use super::owner::OwnIds;
use super::view::View;
use super::walk::{self, Reader};
use super::{MAX_REVISION_BYTES, Record, Violation};
use crate::v1alpha1::{MachineList, Unavailable};
use crate::validate::Unreadable;
use crate::validate::cursor::{Cursor, Unusual, delimited, varint};
use crate::validate::digest::Key;

const MACHINES: u64 = delimited(1);
const REVISION: u64 = delimited(2);
const REMOVED_IDS: u64 = delimited(100);
const RELEASES_FAILED: u64 = varint(101);
const UNAVAILABLE: u64 = delimited(102);
const WIPES_DISKS: u64 = varint(103);
/// Each entry is compared with each slot. The Creates that further ones would have saved are refused instead.
const MAX_UNAVAILABLE: usize = 1024;

/// The difference between a List and the previous one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference<R> {
    /// Whether this is the first List, so that [`Self::changed`] holds every record.
    pub whole: bool,
    /// New and changed records, plus all rejected or repaired ones. They are in response order, with a
    /// repeated id only at its last position.
    pub changed: Vec<R>,
    /// Ids from the previous List that are now gone, in no particular order.
    pub gone: Vec<MachineId>,
    /// Violations that concern the List itself.
    pub violations: Vec<Violation>,
}

/// A List after validation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listing {
    /// The changes to the records.
    pub records: Difference<Record>,
    /// The revision from which to request the next delta; `None` if the provider has no revisions.
    pub revision: Option<Bytes>,
    /// The machines that the provider reports as removed.
    pub removed: Vec<MachineId>,
}

/// The validated content of one record.
#[derive(Debug)]
pub struct Said<'a> {
    /// The machine, unless the record was rejected.
    pub machine: Option<&'a Arc<Machine>>,
    /// Whether to report the record for every List, because it was rejected or repaired.
    pub always: bool,
}

/// A cache of the records in a provider's last List.
#[derive(Debug, Default)]
pub struct Known {
    digests: Key,
    /// In the order in which they were first listed.
    slots: Vec<Slot>,
    by_id: HashTable<usize>,
    /// The number of Lists ingested, which also identifies the latest one.
    lists: u64,
    /// The provider's revision as of the last List.
    revision: Option<Bytes>,
    /// The next List holds only the changes since `revision`.
    is_delta: bool,
    releases_failed: bool,
    wipes_disks: bool,
    unavailable: Vec<Unavailable>,
}

/// The cache entry of one machine.
#[derive(Debug)]
struct Slot {
    id: MachineId,
    /// The record's digest; 0 forces it to be parsed again.
    digest: u64,
    /// The last List that contained the record.
    seen: u64,
    /// The last List in which the record was reported as changed.
    told: u64,
    /// The machine, unless the record was rejected.
    machine: Option<Arc<Machine>>,
}

/// The state of one pass over a List.
struct Walk<'k, 'a> {
    known: &'k mut Known,
    own: &'k OwnIds,
    reader: Reader<'a>,
    view: View<'a>,
    difference: Difference<Record>,
    /// The raw id of each changed record.
    changed: Vec<&'a [u8]>,
    /// The slot expected next if the order matches that of the previous List.
    next: usize,
    /// The invalid ids seen so far.
    bad: HashSet<&'a [u8], RandomState>,
    /// Whether an id was repeated.
    repeated: bool,
}

impl Known {
    /// Validates the provider's next List, an encoded [`MachineList`], record by record. Field paths begin
    /// with `machines[i]`. Give the same `own` every time.
    ///
    /// # Errors
    /// The bytes cannot be decoded. The next List is then a full one.
    pub fn read(&mut self, bytes: &[u8], own: &OwnIds) -> Result<Listing, Unreadable> {
        let plain = || MachineList::decode(bytes).map(|list| list.encode_to_vec());
        // A delta cannot be retried from an empty cache, so it is always re-encoded canonically first.
        if !self.is_delta {
            if let Ok(listing) = self.walk(bytes, own) {
                return Ok(listing);
            }
            // A failed pass has cached changes that were never reported, so clear the cache.
            *self = Self::default();
        }
        // The same revision would only fetch the same unreadable delta again.
        let canonical = plain().inspect_err(|_| self.revision = None)?;
        self.walk(&canonical, own).map_err(|Unusual| {
            *self = Self::default();
            Unreadable::Unusual
        })
    }

    /// Sets whether the next List should be a delta, and returns whether it will be, which requires a
    /// revision.
    ///
    /// A delta updates only the records that it contains, and [`Difference::gone`] comes from its
    /// `removed_ids`.
    pub fn expect_delta(&mut self, wanted: bool) -> bool {
        self.is_delta = wanted && self.revision.is_some();
        self.is_delta
    }

    /// The `since_revision` of the next List; `None` asks for all machines.
    #[must_use]
    pub fn since_revision(&self) -> Option<&Bytes> {
        self.revision.as_ref().filter(|_| self.is_delta)
    }

    /// Whether the provider can release Failed machines, according to its last List.
    #[must_use]
    pub fn releases_failed(&self) -> bool {
        self.releases_failed
    }

    /// Sets [`Self::releases_failed`] for an in-process provider.
    pub fn set_releases_failed(&mut self, releases: bool) {
        self.releases_failed = releases;
    }

    /// Whether the provider erases a host's disks between two clusters, according to its last List.
    #[must_use]
    pub fn wipes_disks(&self) -> bool {
        self.wipes_disks
    }

    /// Sets [`Self::wipes_disks`] for an in-process provider.
    pub fn set_wipes_disks(&mut self, wipes: bool) {
        self.wipes_disks = wipes;
    }

    /// What the provider cannot launch, according to the first 1,024 entries in its last List.
    #[must_use]
    pub fn unavailable(&self) -> &[Unavailable] {
        &self.unavailable
    }

    /// Sets [`Self::unavailable`] for an in-process provider.
    pub fn set_unavailable(&mut self, entries: Vec<Unavailable>) {
        self.unavailable = entries;
    }

    /// Keeps `machine` in place of an equal record, so that the caller's copy is the only one in memory.
    pub fn share(&mut self, machine: &Arc<Machine>) {
        if let Some(at) = self.find(machine.id.as_str().as_bytes())
            && self.slots[at].machine.as_ref() == Some(machine)
        {
            self.slots[at].machine = Some(machine.clone());
        }
    }

    /// Whether the last List had this id.
    #[must_use]
    pub fn contains(&self, id: &MachineId) -> bool {
        self.find(id.as_str().as_bytes()).is_some()
    }

    /// The machine as last listed; `None` if it is unknown or its record was rejected.
    #[must_use]
    pub fn get(&self, id: &MachineId) -> Option<&Arc<Machine>> {
        self.slots[self.find(id.as_str().as_bytes())?].machine.as_ref()
    }

    /// The valid records of the last List, in no particular order.
    pub fn machines(&self) -> impl Iterator<Item = &Arc<Machine>> {
        self.slots.iter().filter_map(|slot| slot.machine.as_ref())
    }

    fn find(&self, id: &[u8]) -> Option<usize> {
        let is = |slot: &usize| self.slots[*slot].id.as_str().as_bytes() == id;
        self.by_id.find(self.digests.of(id), is).copied()
    }

    /// Ingests already validated records as the next List, for an in-process provider.
    pub fn next<R>(
        &mut self,
        records: Vec<R>,
        said: impl Fn(&R) -> Option<(&MachineId, Said<'_>)>,
    ) -> Difference<R> {
        (self.revision, self.is_delta) = (None, false);
        let mut difference = self.begin();
        let mut last = HashMap::with_capacity_and_hasher(records.len(), RandomState::new());
        for (at, (id, _)) in records.iter().enumerate().filter_map(|(at, record)| Some((at, said(record)?))) {
            if last.insert(id.clone(), at).is_some() {
                difference.violations.push(Violation::DuplicateId);
            }
        }
        for (at, record) in records.into_iter().enumerate() {
            let is_news = match said(&record) {
                Some((id, said)) => last.get(id) == Some(&at) && self.put(id, 0, said).0,
                None => true,
            };
            if is_news {
                difference.changed.push(record);
            }
        }
        difference.gone = self.sweep();
        difference
    }

    fn begin<R>(&mut self) -> Difference<R> {
        self.lists += 1;
        Difference { whole: self.lists == 1, changed: Vec::new(), gone: Vec::new(), violations: Vec::new() }
    }

    /// Caches a record. Returns whether it must be reported as changed, and its slot.
    fn put(&mut self, id: &MachineId, digest: u64, said: Said<'_>) -> (bool, usize) {
        let Said { machine, always } = said;
        let digest = if always { 0 } else { digest };
        let Self { digests, slots, by_id, lists, .. } = self;
        let hash = |id: &MachineId| digests.of(id.as_str().as_bytes());
        match by_id.entry(hash(id), |slot| slots[*slot].id == *id, |slot| hash(&slots[*slot].id)) {
            hash_table::Entry::Occupied(found) => {
                let slot = &mut slots[*found.get()];
                (slot.digest, slot.seen) = (digest, *lists);
                // A duplicate of an id already reported in this List is reported again, so that the last one
                // wins.
                let is_news = always || slot.told == *lists || slot.machine.as_ref() != machine;
                if is_news {
                    slot.told = *lists;
                    slot.machine = machine.cloned();
                }
                (is_news, *found.get())
            }
            hash_table::Entry::Vacant(new) => {
                let at = slots.len();
                new.insert(at);
                slots.push(Slot {
                    id: id.clone(),
                    digest,
                    seen: *lists,
                    told: *lists,
                    machine: machine.cloned(),
                });
                (true, at)
            }
        }
    }

    fn walk(&mut self, bytes: &[u8], own: &OwnIds) -> Result<Listing, Unusual> {
        let mut difference = self.begin();
        if difference.whole {
            let (mut cursor, mut records) = (Cursor::new(bytes), 0);
            loop {
                match cursor.key()? {
                    0 => break,
                    key => cursor.skip(key)?,
                }
                records += 1;
            }
            // A valid machine takes at least 32 bytes, which bounds the allocation.
            let records = records.min(bytes.len() / 32);
            self.reserve(records);
            difference.changed.reserve(records);
        }
        let mut walk = Walk {
            known: self,
            own,
            reader: Reader::default(),
            view: View::default(),
            difference,
            changed: Vec::new(),
            next: 0,
            bad: HashSet::default(),
            repeated: false,
        };
        let (mut cursor, mut at) = (Cursor::new(bytes), 0);
        let (mut revision, mut removed): (&[u8], _) = (&[], Vec::new());
        let (mut releases_failed, mut wipes_disks, mut unavailable) = (false, false, Vec::new());
        loop {
            match cursor.key()? {
                0 => break,
                MACHINES => {
                    walk.record(at, cursor.bytes()?)?;
                    at += 1;
                }
                REVISION => revision = cursor.bytes()?,
                REMOVED_IDS => {
                    match MachineId::parse(&provider::qualified_id(own.provider(), cursor.text()?)) {
                        Ok(id) => removed.push(id),
                        Err(_) => walk.difference.violations.push(Violation::BadRemovedId),
                    }
                }
                RELEASES_FAILED => releases_failed = cursor.int64()? != 0,
                WIPES_DISKS => wipes_disks = cursor.int64()? != 0,
                UNAVAILABLE => {
                    unavailable.push(Unavailable::decode(cursor.bytes()?).map_err(|_| Unusual)?);
                    unavailable.truncate(MAX_UNAVAILABLE);
                }
                key => cursor.skip_unless(key, &[1, 2, 100, 101, 102, 103])?,
            }
        }
        let mut records = walk.end();
        records.gone = if self.is_delta { self.remove_all(&removed) } else { self.sweep() };
        let revision = match revision.len() {
            0 => None,
            1..=MAX_REVISION_BYTES => Some(Bytes::copy_from_slice(revision)),
            _ => {
                records.violations.push(Violation::LongRevision);
                None
            }
        };
        (self.revision, self.is_delta) = (revision.clone(), false);
        (self.releases_failed, self.wipes_disks, self.unavailable) =
            (releases_failed, wipes_disks, unavailable);
        Ok(Listing { records, revision, removed })
    }

    fn reserve(&mut self, records: usize) {
        let Self { digests, slots, by_id, .. } = self;
        slots.reserve(records);
        by_id.reserve(records, |slot| digests.of(slots[*slot].id.as_str().as_bytes()));
    }

    /// Removes the machines that the last List did not contain, and returns their ids.
    fn sweep(&mut self) -> Vec<MachineId> {
        let mut gone = Vec::new();
        let mut at = 0;
        while at < self.slots.len() {
            if self.slots[at].seen == self.lists {
                at += 1;
                continue;
            }
            gone.push(self.remove(at));
        }
        gone
    }

    /// Removes the `removed_ids` of a delta. An id that also has a record in the delta was added again, and
    /// stays.
    fn remove_all(&mut self, ids: &[MachineId]) -> Vec<MachineId> {
        let mut gone = Vec::new();
        for id in ids {
            if let Some(at) =
                self.find(id.as_str().as_bytes()).filter(|at| self.slots[*at].seen != self.lists)
            {
                gone.push(self.remove(at));
            }
        }
        gone
    }

    /// Removes a slot and moves the last one into its place.
    fn remove(&mut self, at: usize) -> MachineId {
        let hash = |id: &MachineId| self.digests.of(id.as_str().as_bytes());
        let last = self.slots.len() - 1;
        let moved = hash(&self.slots[last].id);
        if let Ok(entry) = self.by_id.find_entry(hash(&self.slots[at].id), |slot| *slot == at) {
            entry.remove();
        }
        if let Some(slot) = self.by_id.find_mut(moved, |slot| *slot == last) {
            *slot = at;
        }
        self.slots.swap_remove(at).id
    }
}

impl<'a> Walk<'_, 'a> {
    fn record(&mut self, at: usize, bytes: &'a [u8]) -> Result<(), Unusual> {
        let known = &mut *self.known;
        let (digest, id) = walk::digest(&known.digests, bytes)?;
        let digest = digest.max(1);
        // Fast path: the order usually matches that of the previous List.
        let in_order = known.slots.get_mut(self.next).filter(|slot| slot.digest == digest);
        if let Some(slot) = in_order.filter(|slot| slot.seen != known.lists) {
            slot.seen = known.lists;
            self.next += 1;
            return Ok(());
        }
        let qualified = str::from_utf8(id).map(|id| provider::qualified_id(self.own.provider(), id));
        if let Some(found) = qualified.ok().and_then(|id| known.find(id.as_bytes())) {
            let slot = &mut known.slots[found];
            let repeats = std::mem::replace(&mut slot.seen, known.lists) == known.lists;
            let same = slot.digest == digest && !(repeats && slot.told == known.lists);
            if repeats {
                self.repeats();
            }
            if same {
                self.next = found + 1;
                return Ok(());
            }
        }
        self.reader.record(bytes, &mut self.view)?;
        let record = check(&self.view, format_args!("machines[{at}]"), self.own, &mut self.reader.texts);
        match &record.id {
            Some(id) => {
                let always = record.machine.is_err() || !record.violations.is_empty();
                let said = Said { machine: record.machine.as_ref().ok(), always };
                let (is_news, slot) = self.known.put(id, digest, said);
                self.next = slot + 1;
                if !is_news {
                    return Ok(());
                }
            }
            None if !id.is_empty() && !self.bad.insert(id) => self.repeats(),
            None => {}
        }
        self.changed.push(id);
        self.difference.changed.push(record);
        Ok(())
    }

    fn repeats(&mut self) {
        self.repeated = true;
        self.difference.violations.push(Violation::DuplicateId);
    }

    fn end(self) -> Difference<Record> {
        let Self { mut difference, changed, repeated, .. } = self;
        if repeated {
            let mut later: HashSet<&[u8], RandomState> = HashSet::default();
            let last: Vec<bool> = changed.iter().rev().map(|id| id.is_empty() || later.insert(*id)).collect();
            let mut last = last.into_iter().rev();
            difference.changed.retain(|_| last.next().unwrap_or(true));
        }
        difference
    }
}
