//! Caches the shard's information about the fleet: label values, prices, and the verdict on each unit.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::unit_verdict::Reason;
use bigfleet_proto::v1alpha1::{MachineComing, NoteKind, PlacementUpdate};
use bigfleet_types::{Fingerprint, Group, MachineId, Resources, UnixNanos, pool};
use hashbrown::HashMap;

use super::listing::{Listing, UnitKey, without_part};
use super::prices::Prices;
use super::quantities::parse;

/// A unit that could not be served is tried again after this time, unless its pods are served elsewhere.
pub(crate) const RETRY_AFTER: Duration = Duration::from_secs(60);
/// The maximum number of label keys that a node report may ask for.
const MAX_KEYS: usize = 64;

/// The verdict on all units with one key.
#[derive(Debug, Clone, Default)]
pub(crate) struct Verdict {
    pub(crate) served: u64,
    pub(crate) unserved: u64,
    pub(crate) reason: Reason,
    pub(crate) largest: Resources,
    pub(crate) machines: Vec<MachineComing>,
    /// The places that the shard counts on but that other pods take, by machine.
    pub(crate) taken: Vec<(MachineId, u64)>,
    /// Why the machines are not being delivered; empty when they are.
    pub(crate) note: String,
    pub(crate) note_kind: NoteKind,
    /// Which machines cannot be created, and why; empty when none is known.
    pub(crate) unavailable: String,
}

impl Verdict {
    /// The machines that are chosen, each with its number of pods.
    pub(crate) fn coming(&self) -> impl Iterator<Item = (MachineId, i64)> {
        self.machines.iter().filter_map(|one| Some((MachineId::parse(&one.machine_id).ok()?, one.pods)))
    }

    /// Whether the note names a limit of the fleet policy or of a pool.
    pub(crate) fn is_at_limit(&self) -> bool {
        self.note_kind.is_policy_limit() || self.note_kind == NoteKind::PoolLimit
    }

    /// Whether the fleet has no machine for such a pod, free or not.
    pub(crate) fn is_hopeless(&self) -> bool {
        matches!(self.reason, Reason::NoMatchingMachine | Reason::TooLarge)
    }
}

/// How many pods of a unit the fleet could serve when it last fell short.
#[derive(Debug)]
struct Limit {
    pods: u64,
    until: UnixNanos,
}

#[derive(Debug, Default)]
pub(crate) struct Supply {
    verdicts: HashMap<UnitKey, Verdict>,
    limits: HashMap<UnitKey, Limit>,
    /// The pools whose limit has refused a pod, and until when that is assumed to hold.
    full_pools: BTreeMap<String, UnixNanos>,
    labels: BTreeMap<String, Vec<String>>,
    /// The label keys that the node report asks for.
    pub(crate) asked: BTreeSet<String>,
    pub(crate) prices: Prices,
    /// Whether the shard supports placement, which the Go shard does not; `None` before the first session.
    pub(crate) supports_placement: Option<bool>,
    /// Since when there is no session with the shard, and the last error.
    pub(crate) outage: Option<(UnixNanos, Arc<str>)>,
    /// Why the shard acquires no machine at all; empty while it does.
    pub(crate) halted: String,
}

impl Supply {
    /// Replaces the labels and verdicts with the shard's update. Malformed entries are skipped, so their pods
    /// keep waiting.
    pub(crate) fn update(&mut self, now: UnixNanos, update: PlacementUpdate, listing: &Listing) {
        self.labels = update.labels.into_iter().map(|label| (label.key, label.values)).collect();
        self.halted = update.halted;
        self.verdicts.clear();
        for row in update.rows {
            let Some(fingerprint) = Fingerprint::parse(&row.profile_fingerprint) else { continue };
            let group = Group::new(without_part(&row.group));
            let note_kind = row.note_kind();
            for answer in row.units {
                let reason = answer.reason();
                let Some(unit) = answer.unit else { continue };
                let Some(resources) = parse(&unit.resources) else { continue };
                let max_per_machine = u32::try_from(unit.max_per_machine).unwrap_or(0);
                let key = UnitKey { fingerprint, group: group.clone(), resources, max_per_machine };
                let verdict = self.verdicts.entry(key).or_default();
                let unserved = u64::try_from(answer.unserved).unwrap_or(0);
                let served = u64::try_from(unit.count).unwrap_or(0).saturating_sub(unserved);
                verdict.served = verdict.served.saturating_add(served);
                verdict.unserved = verdict.unserved.saturating_add(unserved);
                verdict.machines.extend(answer.machines);
                verdict.note.clone_from(&row.note);
                verdict.note_kind = note_kind;
                verdict.unavailable.clone_from(&row.unavailable);
                if unserved > 0 {
                    verdict.reason = reason;
                    verdict.largest = parse(&answer.largest).unwrap_or_default();
                }
            }
        }
        self.discount_taken_places(listing);
        for (key, verdict) in &self.verdicts {
            if verdict.unserved > 0 {
                self.limits
                    .insert(key.clone(), Limit { pods: verdict.served, until: now.after(RETRY_AFTER) });
                // A replacement is refused as too expensive. A pod that still waits asks again within this time.
                if verdict.note_kind == NoteKind::PoolLimit && verdict.reason == Reason::OutOfCapacity {
                    let name = pool::name(key.group.as_str());
                    self.full_pools.extend(name.map(|name| (name.to_owned(), now.after(2 * RETRY_AFTER))));
                }
            } else if self.limits.get(key).is_some_and(|limit| verdict.served > limit.pods) {
                self.limits.remove(key);
            }
        }
    }

    /// The shard applies a limit per machine within one unit. If pods that limit each other are in several, as when a preferred
    /// zone has too few machines, it may plan them on the same machines. Those places do not count as served.
    fn discount_taken_places(&mut self, listing: &Listing) {
        for keys in listing.divided_units() {
            let mut planned = BTreeMap::<String, i64>::new();
            for key in keys {
                let Some(verdict) = self.verdicts.get_mut(&*key) else { continue };
                for machine in &mut verdict.machines {
                    let earlier = planned.entry(machine.machine_id.clone()).or_default();
                    let usable = machine.pods.min(i64::from(key.max_per_machine) - *earlier).max(0);
                    let taken = u64::try_from(machine.pods - usable).unwrap_or(0);
                    (*earlier, machine.pods) = (*earlier + usable, usable);
                    verdict.served = verdict.served.saturating_sub(taken);
                    let id = MachineId::parse(&machine.machine_id).ok().filter(|_| taken > 0);
                    verdict.taken.extend(id.map(|id| (id, taken)));
                }
                verdict.machines.retain(|machine| machine.pods > 0);
            }
        }
    }

    /// Discards the verdicts, which are valid only for their session.
    pub(crate) fn disconnected(&mut self) {
        self.halted.clear();
        self.verdicts.clear();
    }

    pub(crate) fn verdict(&self, key: &UnitKey) -> Option<&Verdict> {
        self.verdicts.get(key)
    }

    /// Those of some machines that the shard counts on for listed pods.
    pub(crate) fn claimed<'a>(&self, machines: &'a [MachineId]) -> BTreeSet<&'a MachineId> {
        if machines.is_empty() {
            return BTreeSet::new();
        }
        let coming = self.verdicts.values().flat_map(|verdict| &verdict.machines);
        let coming = BTreeSet::from_iter(coming.map(|coming| coming.machine_id.as_str()));
        machines.iter().filter(|id| coming.contains(id.as_str())).collect()
    }

    /// Whether [`Self::is_limited`] holds for any unit.
    pub(crate) fn is_any_limited(&self) -> bool {
        self.verdicts.keys().any(|key| self.is_limited(key))
    }

    /// Whether a unit lacks machines because the cluster or the fleet is at a limit of the fleet policy.
    pub(crate) fn is_limited(&self, key: &UnitKey) -> bool {
        self.verdict(key).is_some_and(|verdict| verdict.unserved > 0 && verdict.note_kind.is_policy_limit())
    }

    /// Whether a pool's limit holds back a pod. The shard sees that only while the pod is listed for this pool, and
    /// not while it tries its others.
    pub(crate) fn holds_pods(&self, pool: &str) -> bool {
        self.full_pools.contains_key(pool)
    }

    /// Lets the shortages of a full pool expire, because one of its machines has left. A pod that no pool can serve is
    /// listed for its first, so the shard cannot tell it of room in another.
    pub(crate) fn pool_has_shrunk(&mut self, now: UnixNanos, name: &str) {
        if self.holds_pods(name) {
            let limits =
                self.limits.iter_mut().filter(|(key, _)| pool::name(key.group.as_str()) == Some(name));
            limits.for_each(|(_, limit)| limit.until = now);
        }
    }

    /// How many pods of a unit can be served; `None` when no shortage is known.
    pub(crate) fn limit(&self, key: &UnitKey) -> Option<u64> {
        self.limits.get(key).map(|limit| limit.pods)
    }

    /// Expires old shortages. Those in `avoided` are extended, because retrying them would take pods from
    /// machines that are coming.
    pub(crate) fn expire_limits<'a>(&mut self, now: UnixNanos, avoided: impl Iterator<Item = &'a UnitKey>) {
        for key in avoided {
            if let Some(limit) = self.limits.get_mut(key) {
                limit.until = now.after(RETRY_AFTER);
            }
        }
        self.full_pools.retain(|_, until| now < *until);
        let verdicts = &self.verdicts;
        self.limits
            .retain(|key, limit| now < limit.until || verdicts.get(key).is_some_and(|v| v.unserved > 0));
    }

    /// The values of a label in the fleet; `None` until the shard has answered.
    pub(crate) fn values(&self, key: &str) -> Option<&[String]> {
        self.labels.get(key).map(Vec::as_slice)
    }

    /// Asks for the values of these keys; `true` when that changes the node report.
    pub(crate) fn ask(&mut self, keys: &BTreeSet<String>) -> bool {
        if keys.is_subset(&self.asked) {
            return false;
        }
        // Keep unused keys up to the limit, so that the next pod need not wait for their values.
        let mut asked = keys | &self.asked;
        if asked.len() > MAX_KEYS {
            asked = keys.iter().take(MAX_KEYS).cloned().collect();
        }
        std::mem::replace(&mut self.asked, asked) != self.asked
    }
}
