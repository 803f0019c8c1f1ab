//! Ingests a session's successive roll-ups and returns the differences.
//!
//! Most rows do not change between roll-ups. Rows are identified by a keyed 128-bit digest of their bytes, and only
//! new ones are parsed and validated.

use std::hash::{Hash, Hasher, RandomState};
use std::sync::Arc;

use bigfleet_types::{ClusterId, Profile};
use hashbrown::hash_map::Entry;
use hashbrown::{HashMap, HashSet};
use prost::Message as _;
use siphasher::sip128::Hasher128 as _;

use super::{
    Error, MAX_NEEDS, Problem, Report, Row, RowKey, Texts, Update, accept_profile, accept_row, limit,
    of_session, report, row_key,
};
use crate::v1alpha1::{
    CapacityNeed, ClusterCapacityNeeds, NodeReport, NodeSelectorRequirement, TopologySpread,
};
use crate::validate::Unreadable;
use crate::validate::cursor::{Cursor, Read, Unusual, delimited, varint};
use crate::validate::digest::WideKey;

/// Peers cannot choose digests, so a fast hasher is safe here.
type ByDigest<T> = HashMap<u128, T, foldhash::fast::RandomState>;

/// The reason that a roll-up is rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// The message cannot be decoded.
    #[error(transparent)]
    Unreadable(#[from] Unreadable),
    /// A field is invalid.
    #[error(transparent)]
    Rule(#[from] Error),
}

/// Why [`Ingest::take`] stopped.
enum Stop {
    Rule(Error),
    /// The in-place parser gave up, so the generated decoder must decide.
    Unusual,
}

impl From<Error> for Stop {
    fn from(error: Error) -> Self {
        Self::Rule(error)
    }
}

impl From<Unusual> for Stop {
    fn from(_: Unusual) -> Self {
        Self::Unusual
    }
}

/// The unvalidated header fields of a roll-up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Heading<'a> {
    /// The cluster that the roll-up names.
    pub cluster_id: &'a str,
    /// The operator's timestamp, in Unix nanoseconds.
    pub timestamp_unix_nanos: i64,
}

impl<'a> Heading<'a> {
    /// Parses an encoded [`ClusterCapacityNeeds`]; `None` if the in-place parser does not support its
    /// encoding.
    #[must_use]
    pub fn of(message: &'a [u8]) -> Option<Self> {
        Raw::read(message).ok().map(|raw| raw.heading)
    }
}

/// Whether an encoded [`ClusterCapacityNeeds`] can be parsed in place and contains a node report.
#[must_use]
pub fn carries_report(message: &[u8]) -> bool {
    Raw::read(message).is_ok_and(|raw| raw.report.is_some())
}

/// A roll-up whose rows and report are still bytes.
struct Raw<'a> {
    heading: Heading<'a>,
    rows: Vec<&'a [u8]>,
    placement: bool,
    report: Option<&'a [u8]>,
}

impl<'a> Raw<'a> {
    fn read(message: &'a [u8]) -> Read<Self> {
        const CLUSTER_ID: u64 = delimited(1);
        const TIMESTAMP: u64 = varint(2);
        const NEEDS: u64 = delimited(3);
        const PLACEMENT: u64 = varint(100);
        const REPORT: u64 = delimited(101);
        let (mut heading, mut rows, mut placement, mut report) =
            (Heading::default(), Vec::new(), false, None);
        let mut cursor = Cursor::new(message);
        loop {
            match cursor.key()? {
                0 => return Ok(Self { heading, rows, placement, report }),
                CLUSTER_ID => heading.cluster_id = cursor.text()?,
                TIMESTAMP => heading.timestamp_unix_nanos = cursor.int64()?,
                NEEDS => rows.push(cursor.bytes()?),
                PLACEMENT => placement = cursor.int64()? != 0,
                REPORT if report.is_none() => report = Some(cursor.bytes()?),
                key => cursor.skip_unless(key, &[1, 2, 3, 100, 101])?,
            }
        }
    }
}

/// A cache of the last accepted roll-up of one session.
#[derive(Debug, Default)]
pub struct Ingest {
    number: u64,
    profiles: Profiles,
    /// Validated rows by the digest of their bytes, before merging.
    seen: ByDigest<Row>,
    /// The merged rows, one per key.
    rows: HashMap<RowKey, Row, RandomState>,
    /// The digests of the rows, in message order.
    digests: Vec<u128>,
    /// The last node report, and the digest of its bytes.
    report: Option<(u128, Arc<Report>)>,
}

impl Ingest {
    /// Validates the session's next roll-up, an encoded [`ClusterCapacityNeeds`], by the rules of
    /// [`super::accept`].
    ///
    /// # Errors
    /// The message cannot be decoded, or has an invalid field. It is then treated as if it had never been
    /// sent. A roll-up that sets `placement` is also rejected until the session has sent a node report.
    pub fn accept(&mut self, session: &ClusterId, message: &[u8]) -> Result<Update, Refused> {
        let stop = match Raw::read(message).map_err(Stop::from).and_then(|raw| self.take(session, &raw)) {
            Ok(update) => return Ok(update),
            Err(stop) => stop,
        };
        // A decoding error takes precedence over a validation error.
        let plain = ClusterCapacityNeeds::decode(message).map_err(Unreadable::from)?.encode_to_vec();
        if let Stop::Rule(error) = stop {
            return Err(error.into());
        }
        let again = Raw::read(&plain).map_err(Stop::from).and_then(|raw| self.take(session, &raw));
        again.map_err(|stop| match stop {
            Stop::Rule(error) => error.into(),
            Stop::Unusual => Unreadable::Unusual.into(),
        })
    }

    fn take(&mut self, session: &ClusterId, message: &Raw<'_>) -> Result<Update, Stop> {
        of_session(session, message.heading.cluster_id)?;
        limit("needs", message.rows.len(), MAX_NEEDS)?;

        let mut texts = Texts::default();
        let digests: Vec<u128> = message.rows.iter().map(|row| self.profiles.key.of(row)).collect();
        let (changed, removed) = if digests == self.digests {
            self.report = self.report(message, &mut texts)?;
            Default::default()
        } else {
            self.take_rows(message, digests, &mut texts)?
        };
        let whole = self.number == 0;
        self.number += 1;
        let report = self.report.as_ref().filter(|_| message.placement).map(|(_, report)| report.clone());
        Ok(Update { number: self.number, whole, changed, removed, report })
    }

    /// Replaces rows and report, or neither. Returns the changed rows and the keys of the removed ones.
    fn take_rows(
        &mut self,
        message: &Raw<'_>,
        digests: Vec<u128>,
        texts: &mut Texts,
    ) -> Result<(Vec<Row>, Vec<RowKey>), Stop> {
        let mut seen = ByDigest::with_capacity_and_hasher(message.rows.len(), Default::default());
        let mut rows: HashMap<RowKey, Row, RandomState> = HashMap::default();
        rows.reserve(message.rows.len());
        let mut order: Vec<RowKey> = Vec::new();
        let mut kept = 0;
        for (i, (row, &digest)) in message.rows.iter().zip(&digests).enumerate() {
            let at = |error: Error| error.within(format_args!("needs[{i}]"));
            let row = match self.seen.get(&digest).or_else(|| seen.get(&digest)) {
                Some(row) => row.clone(),
                None => {
                    let row = CapacityNeed::decode(*row).map_err(|_| Stop::Unusual)?;
                    let profile = self.profiles.of(&row, texts).map_err(at)?;
                    accept_row(&row, profile, texts).map_err(at)?
                }
            };
            seen.insert(digest, row.clone());
            match rows.entry(row_key(&row.need)) {
                Entry::Vacant(new) => {
                    let old = self.rows.get(new.key());
                    kept += usize::from(old.is_some());
                    if !old.is_some_and(|old| Arc::ptr_eq(&old.need, &row.need)) {
                        order.push(new.key().clone());
                    }
                    new.insert(row);
                }
                Entry::Occupied(mut first) => {
                    order.push(first.key().clone());
                    *first.get_mut() = first.get().add(&row).map_err(at)?;
                }
            }
        }

        let report = self.report(message, texts)?;

        let mut changed = Vec::new();
        let mut told: HashSet<&RowKey, RandomState> = HashSet::default();
        for key in order.iter().filter(|key| told.insert(key)) {
            let Some(new) = rows.get_mut(key) else { continue };
            match self.rows.get(key) {
                // Only the encoding differs, or the row was merged again. Keep the old `Arc`, which callers
                // share.
                Some(old) if old == new => *new = old.clone(),
                _ => changed.push(new.clone()),
            }
        }
        let mut removed: Vec<RowKey> = Vec::new();
        if kept < self.rows.len() {
            removed.extend(self.rows.keys().filter(|key| !rows.contains_key(*key)).cloned());
        }
        removed.sort_unstable();
        (self.seen, self.rows, self.digests) = (seen, rows, digests);
        self.profiles.forget_unused(self.rows.len());
        self.report = report;
        Ok((changed, removed))
    }

    /// Returns the session's report after this roll-up. An unchanged report is not parsed again.
    fn report(&self, message: &Raw<'_>, texts: &mut Texts) -> Result<Option<(u128, Arc<Report>)>, Stop> {
        let Some(bytes) = message.report else {
            if message.placement && self.report.is_none() {
                let problem = Problem::Missing(
                    "although `placement` is set and this session has no accepted report yet",
                );
                return Err(Error::at("node_report", problem).into());
            }
            return Ok(self.report.clone());
        };
        let digest = self.profiles.key.of(bytes);
        if self.report.as_ref().is_some_and(|(known, _)| *known == digest) {
            return Ok(self.report.clone());
        }
        let decoded = NodeReport::decode(bytes).map_err(|_| Stop::Unusual)?;
        Ok(Some((digest, Arc::new(report::accept(&decoded, texts)?))))
    }
}

/// A cache of profiles, because creating one computes an expensive hash.
#[derive(Debug, Default)]
pub(super) struct Profiles {
    key: WideKey,
    /// Profiles by the digest of their fields.
    known: ByDigest<Arc<Profile>>,
}

impl Profiles {
    /// Returns a row's profile, validating it unless it is cached.
    pub(super) fn of(&mut self, row: &CapacityNeed, texts: &mut Texts) -> Result<Arc<Profile>, Error> {
        let mut hasher = self.key.hasher();
        hash_profile(row, &mut hasher);
        match self.known.entry(hasher.finish128().as_u128()) {
            Entry::Occupied(known) => Ok(known.get().clone()),
            Entry::Vacant(new) => Ok(new.insert(Arc::new(accept_profile(row, texts)?)).clone()),
        }
    }

    /// Evicts unused profiles once the cache is much larger than the number of rows.
    fn forget_unused(&mut self, rows: usize) {
        if self.known.len() > 2 * rows + 64 {
            self.known.retain(|_, profile| Arc::strong_count(profile) > 1);
        }
    }
}

fn hash_profile(row: &CapacityNeed, hasher: &mut impl Hasher) {
    // Destructured exhaustively, so that a new field fails to compile until it is handled here.
    let CapacityNeed {
        requirements,
        spread,
        priority,
        interruption_penalty_bucket,
        reclamation_penalty_bucket,
        aggregate_resources: _,
        min_unit: _,
        group: _,
        units: _,
        by_units: _,
        overhead: _,
        max_effective_cost: _,
        pending_pods: _,
        blocked_pods: _,
        blocked_reason: _,
        purpose: _,
        never_preempts: _,
        atomic: _,
        headroom: _,
        steered: _,
        grows_pool: _,
        replaces: _,
        conditional_overhead: _,
    } = row;
    requirements.len().hash(hasher);
    for NodeSelectorRequirement { key, operator, values } in requirements {
        (key, operator, values).hash(hasher);
    }
    spread.len().hash(hasher);
    for TopologySpread { topology_key, max_skew, when_unsatisfiable } in spread {
        (topology_key, max_skew, when_unsatisfiable).hash(hasher);
    }
    (priority, interruption_penalty_bucket, reclamation_penalty_bucket).hash(hasher);
}
