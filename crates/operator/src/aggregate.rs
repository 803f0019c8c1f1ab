//! The cluster's demand, updated incrementally as CapacityRequests change.
//!
//! A request adds its resources to the row of its profile and group. A row counts how often each shape occurs, so
//! that both the sum and the maximum can be recomputed when a request is removed. Building the rows takes time
//! proportional to the number of distinct shapes, not requests.

mod canonical;
mod shape;
mod spec_cache;
mod split;

use std::cmp::Reverse;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use bigfleet_proto::v1alpha1::{CapacityNeed, PenaltyBucket};
use bigfleet_types::{Group, Profile};
use hashbrown::HashMap;

use crate::objects::{CapacityRequest, Uid};

pub(crate) use canonical::requirements;
pub use canonical::{Skip, SkipReason, gang_group, kinds_group};
use shape::{Shape, Total};
use spec_cache::SpecCache;
use split::Split;
pub(crate) use split::pods_group;

/// The effect of applying one request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// Whether its contribution differs from before.
    pub changed: bool,
    /// Whether the demand for any resource increased.
    pub grew: bool,
    /// Whether an amount was capped at the protocol's maximum.
    pub saturated: bool,
    /// The reason, if the request was skipped.
    pub skip: Option<Skip>,
}

/// The rows of a roll-up, in wire format.
#[derive(Debug, Clone, PartialEq)]
pub struct Rows {
    /// Sorted by descending priority, then by content, so that equal demand gives the same rows in the same
    /// order.
    pub needs: Vec<CapacityNeed>,
    /// The number of amounts that were capped at the protocol's maximum.
    pub saturated: u64,
}

/// The overhead by which sums are raised: the percentage of a machine that is in use before any requested pod
/// runs. Each value is below 100.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Raise {
    /// CPU overhead, in percent.
    pub cpu: u8,
    /// Memory overhead, in percent.
    pub memory: u8,
}

/// The sum of all current requests, by row.
#[derive(Debug, Default)]
pub struct Aggregate {
    requests: HashMap<Uid, Contribution>,
    rows: ShapesByRow,
    /// The part of `rows` that pods own. Empty without placement.
    owned: ShapesByRow,
    /// How many of `requests` pods own.
    owned_count: usize,
    spec_cache: SpecCache,
}

/// How often each shape occurs in each row.
type ShapesByRow = HashMap<Arc<RowKey>, HashMap<Arc<Shape>, u64>>;

#[derive(Debug, Clone, PartialEq, Eq)]
struct Contribution {
    row: Arc<RowKey>,
    shape: Arc<Shape>,
    owned: bool,
}

#[derive(Debug, Clone)]
struct RowKey {
    profile: Profile,
    group: Group,
}

/// The sort key of a row. It includes every field, so that no two rows tie.
fn order<'a>(profile: &'a Profile, group: &'a Group) -> impl Ord + 'a {
    let buckets = (profile.interruption(), profile.reclamation());
    (Reverse(profile.priority()), profile.requirements(), profile.spread(), buckets, group)
}

impl PartialEq for RowKey {
    fn eq(&self, other: &Self) -> bool {
        self.profile.fingerprint() == other.profile.fingerprint() && self.group == other.group
    }
}
impl Eq for RowKey {}
impl Hash for RowKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.profile.fingerprint().hash(state);
        self.group.hash(state);
    }
}

impl Aggregate {
    /// Adds or updates a request, replacing its previous contribution.
    pub fn apply(&mut self, request: &CapacityRequest) -> Change {
        self.apply_owned(&request.uid, request, false)
    }

    /// [`Self::apply`] for a request that a pod may own, stored under `uid`.
    pub(crate) fn apply_owned(&mut self, uid: &Uid, request: &CapacityRequest, owned: bool) -> Change {
        let (new, saturated) = match self.read(request, owned) {
            Ok(read) => read,
            Err(skip) => {
                let changed = self.remove(uid);
                return Change { changed, grew: false, saturated: false, skip: Some(skip) };
            }
        };
        let old = self.requests.get(uid);
        let changed = old != Some(&new);
        let grew = match old {
            Some(old) if old.row == new.row => new.shape.exceeds(&old.shape),
            _ => !new.shape.is_empty(),
        };
        if changed {
            if old.is_some() {
                self.remove(uid);
            }
            self.add(uid.clone(), new);
        }
        Change { changed, grew, saturated, skip: None }
    }

    fn read(&mut self, request: &CapacityRequest, owned: bool) -> Result<(Contribution, bool), Skip> {
        if request.deleting {
            return Err(Skip { reason: SkipReason::Deleted, detail: "it is being deleted".to_owned() });
        }
        let (shape, saturated) = self.spec_cache.shape(&request.resources)?;
        let row = self.spec_cache.row(request, &shape, &self.rows)?;
        Ok((Contribution { row, shape, owned }, saturated))
    }

    fn add(&mut self, uid: Uid, new: Contribution) {
        for rows in [&mut self.rows].into_iter().chain(new.owned.then_some(&mut self.owned)) {
            *rows.entry_ref(&new.row).or_default().entry_ref(&new.shape).or_default() += 1;
        }
        self.owned_count += usize::from(new.owned);
        self.requests.insert(uid, new);
        self.spec_cache.sweep(&self.rows);
    }

    /// Copies a request's contribution from `before`, if it has one there.
    pub fn adopt(&mut self, before: &Self, uid: &str) {
        let Some((uid, known)) = before.requests.get_key_value(uid) else {
            return;
        };
        self.remove(uid);
        self.add(uid.clone(), known.clone());
    }

    /// Copies the contributions of `before` that pods own.
    pub(crate) fn adopt_owned(&mut self, before: &Self) {
        before.requests.iter().filter(|(_, known)| known.owned).for_each(|(uid, _)| self.adopt(before, uid));
    }

    /// How many of the contributions pods own.
    pub(crate) fn owned_len(&self) -> usize {
        self.owned_count
    }

    /// Removes a request's contribution. Returns `false` if it had none.
    pub fn remove(&mut self, uid: &str) -> bool {
        let Some(Contribution { row, shape, owned }) = self.requests.remove(uid) else {
            return false;
        };
        self.owned_count -= usize::from(owned);
        for rows in [&mut self.rows].into_iter().chain(owned.then_some(&mut self.owned)) {
            let Some(shapes) = rows.get_mut(&row) else { continue };
            if let Some(count) = shapes.get_mut(&shape) {
                *count -= 1;
                if *count == 0 {
                    shapes.remove(&shape);
                }
            }
            if shapes.is_empty() {
                rows.remove(&row);
            }
        }
        true
    }

    /// How many requests contribute.
    #[must_use]
    pub fn len(&self) -> usize {
        self.requests.len()
    }

    /// Whether no request contributes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// Whether the request contributes.
    #[must_use]
    pub fn contains(&self, uid: &str) -> bool {
        self.requests.contains_key(uid)
    }

    /// Whether any request is new, has changed rows or asks for more than it did in `before`.
    #[must_use]
    pub(crate) fn grew_over(&self, before: &Self) -> bool {
        self.requests.iter().any(|(uid, new)| match before.requests.get(uid) {
            Some(old) if old.row == new.row => new.shape.exceeds(&old.shape),
            _ => !new.shape.is_empty(),
        })
    }

    /// Builds the current rows, omitting those without resources.
    #[must_use]
    pub fn rows(&self) -> Rows {
        self.raised_rows(Raise::default())
    }

    /// Like `rows`, with the CPU and memory sums raised by the overhead. The per-pod maximum is unchanged.
    #[must_use]
    pub(crate) fn raised_rows(&self, raise: Raise) -> Rows {
        let mut keys: Vec<_> = self.rows.iter().collect();
        keys.sort_unstable_by(|(a, _), (b, _)| order(&a.profile, &a.group).cmp(&order(&b.profile, &b.group)));
        let mut saturated = 0;
        let mut needs = Vec::with_capacity(keys.len());
        for (key, shapes) in keys {
            let mut total = Total::default();
            for (shape, count) in shapes {
                total.add(shape, *count);
            }
            total.raise(raise);
            saturated += total.saturate();
            if total.is_empty() {
                continue;
            }
            needs.push(message(&key.profile, &key.group, &total));
        }
        Rows { needs, saturated }
    }

    /// Starts the rows of a roll-up with placement.
    pub(crate) fn split(&self, raise: Raise) -> Split<'_> {
        Split::new(self, raise)
    }
}

fn message(profile: &Profile, group: &Group, total: &Total<'_>) -> CapacityNeed {
    CapacityNeed {
        requirements: profile.requirements().iter().map(Into::into).collect(),
        aggregate_resources: total.sums(),
        priority: profile.priority(),
        spread: profile.spread().iter().map(Into::into).collect(),
        interruption_penalty_bucket: PenaltyBucket::from(profile.interruption()).into(),
        reclamation_penalty_bucket: PenaltyBucket::from(profile.reclamation()).into(),
        min_unit: total.maxima(),
        group: group.as_str().to_owned(),
        ..CapacityNeed::default()
    }
}
