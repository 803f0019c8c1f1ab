//! `ListNeeds`: one scan of the published verdicts, off the decision thread, that keeps only a page.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_engine::{GangVerdict, Verdict};
use bigfleet_proto::v1alpha1::{
    ListNeedsRequest, ListNeedsResponse, NeedOrder, NeedRef, NeedRow, NeedStatus, UnmetReason,
};
use bigfleet_types::{ClusterId, Fingerprint, Group, Need, NeedKey, Resources};
use tonic::Status;

use super::facets::{Counter, Sum};
use super::page::{self, Prefix, Text, allows};
use crate::io::{PlacementView, Published};

/// What the last cycle published.
#[derive(Debug, Clone)]
pub(super) struct Snapshot {
    pub(super) published: Arc<Published>,
    pub(super) placement: Arc<PlacementView>,
}

/// A Need as its cluster sent it: every gang of a fold is one.
struct Row<'a> {
    verdict: &'a Verdict,
    gang: Option<GangVerdict>,
}

/// Where a row sorts. The last part tells a gang from a fold with the same key.
type SortKey = (i64, i64, NeedKey, bool);
/// The order and a [`SortKey`], as JSON.
type Token = (i32, i64, i64, String, String, String, bool);

/// A request that passed the checks.
#[derive(Debug)]
pub(super) struct NeedQuery {
    pub(super) cluster: Option<ClusterId>,
    statuses: Vec<NeedStatus>,
    reasons: Vec<UnmetReason>,
    text: Text,
    prefix: Prefix,
    order: NeedOrder,
    after: Option<SortKey>,
    /// 0 for facets only.
    size: usize,
    facets: bool,
}

pub(super) fn parse_key(cluster: &str, fingerprint: &str, group: &str) -> Option<NeedKey> {
    let (cluster, fingerprint) = (ClusterId::parse(cluster).ok()?, Fingerprint::parse(fingerprint)?);
    Some(NeedKey { cluster, fingerprint, group: Group::new(group) })
}

impl TryFrom<ListNeedsRequest> for NeedQuery {
    type Error = Status;

    fn try_from(request: ListNeedsRequest) -> Result<Self, Status> {
        let order = NeedOrder::try_from(request.order).map_err(|error| page::invalid("order", error))?;
        let parse_token = |text: &str| {
            let (of, first, second, cluster, fingerprint, group, gang): Token =
                serde_json::from_str(text).ok()?;
            (of == request.order).then_some((first, second, parse_key(&cluster, &fingerprint, &group)?, gang))
        };
        let after = match request.page_token.as_str() {
            "" => None,
            token => Some(parse_token(token).ok_or_else(page::bad_token)?),
        };
        Ok(Self {
            cluster: page::cluster(&request.cluster_id)?,
            statuses: page::enums("statuses", &request.statuses, |n| NeedStatus::try_from(n).ok())?,
            reasons: page::enums("reasons", &request.reasons, |n| UnmetReason::try_from(n).ok())?,
            text: Text::parse(&request.text)?,
            prefix: Prefix::parse(&request.fingerprint_prefix)?,
            order,
            after,
            size: if request.facets_only { 0 } else { page::size(request.page_size)? },
            facets: request.facets || request.facets_only,
        })
    }
}

impl Row<'_> {
    fn key(&self) -> &NeedKey {
        self.gang.as_ref().map_or(&self.verdict.key, |gang| &gang.key)
    }

    fn need(&self) -> &Arc<Need> {
        self.gang.as_ref().map_or(&self.verdict.need, |gang| &gang.need)
    }

    fn is_satisfied(&self) -> bool {
        self.gang.as_ref().map_or(self.verdict.satisfied, |gang| gang.satisfied)
    }

    /// The first two parts of its [`SortKey`].
    fn rank(&self, order: NeedOrder) -> (i64, i64) {
        let arrival = self.gang.as_ref().map_or(self.verdict.arrival, |gang| gang.arrival).0;
        match order {
            NeedOrder::Unspecified => (-i64::from(self.need().profile.priority()), arrival),
            NeedOrder::Arrival => (arrival, 0),
            NeedOrder::Cluster => (0, 0),
        }
    }

    /// Compares its [`SortKey`] without making it.
    fn compare(&self, order: NeedOrder, other: &SortKey) -> Ordering {
        let by_key = || (self.key(), self.gang.is_some()).cmp(&(&other.2, other.3));
        self.rank(order).cmp(&(other.0, other.1)).then_with(by_key)
    }

    fn sort_key(&self, order: NeedOrder) -> SortKey {
        let (first, second) = self.rank(order);
        (first, second, self.key().clone(), self.gang.is_some())
    }

    fn reason(&self, status: NeedStatus) -> UnmetReason {
        let applies = status == NeedStatus::Unmet && !self.is_satisfied();
        UnmetReason::try_from(self.verdict.reason as i32).ok().filter(|_| applies).unwrap_or_default()
    }
}

impl Snapshot {
    fn rows<'a>(&'a self, cluster: Option<&'a ClusterId>) -> impl Iterator<Item = Row<'a>> {
        let verdicts = self.published.decisions.verdicts.unordered();
        let verdicts =
            verdicts.filter(move |verdict| cluster.is_none_or(|cluster| *cluster == verdict.key.cluster));
        verdicts.flat_map(|verdict| {
            let gangs = verdict.gangs.iter().map(Some).chain(verdict.gangs.is_empty().then_some(None));
            gangs.map(move |gang| Row { verdict, gang })
        })
    }

    /// The Need, and the key under which it claims machines: that of its fold, if it has one.
    pub(super) fn find(&self, field: &str, wanted: &NeedRef) -> Result<(NeedKey, Arc<Need>), Status> {
        let key =
            parse_key(&wanted.cluster_id, &wanted.profile_fingerprint, &wanted.group).ok_or_else(|| {
                page::invalid(field, "needs a cluster id and a fingerprint of 32 hexadecimal digits")
            })?;
        let row = self.rows(Some(&key.cluster)).find(|row| *row.key() == key || row.verdict.key == key);
        let missing = || Status::not_found(format!("{field}: cluster {} has no such Need", key.cluster));
        row.map(|row| (row.verdict.key.clone(), row.need().clone())).ok_or_else(missing)
    }

    /// Agrees with the row's [`super::need_view`], which is too expensive to build for every row of a scan.
    fn status(&self, row: &Row<'_>) -> NeedStatus {
        let extension = self.placement.pending.get(row.key());
        let units = self.placement.verdicts.get(row.key());
        let has_unserved = || units.is_some_and(|units| units.units.iter().any(|unit| unit.unserved > 0));
        if extension.is_some_and(|extension| extension.is_replacement()) {
            NeedStatus::Replacement
        } else if self.missing(row).is_some()
            || extension.is_some_and(|extension| extension.blocked_pods > 0 || has_unserved())
        {
            NeedStatus::Unmet
        } else if !self.note(row).is_empty() {
            NeedStatus::Waiting
        } else if row.verdict.claimed > 0 && self.placement.undelivered.contains_key(&row.verdict.key) {
            NeedStatus::Coming
        } else if extension.is_some_and(|extension| extension.pending_pods > 0) {
            NeedStatus::Pending
        } else {
            NeedStatus::Satisfied
        }
    }

    fn missing<'a>(&'a self, row: &'a Row<'_>) -> Option<&'a Resources> {
        if let Some(gang) = &row.gang {
            return (!gang.satisfied).then_some(&gang.need.aggregate);
        }
        let noted = self.published.notes.get(&row.verdict.key).and_then(|note| note.missing.as_ref());
        noted.or((!row.verdict.satisfied).then_some(&row.verdict.residual))
    }

    fn note(&self, row: &Row<'_>) -> &str {
        match self.placement.verdicts.get(row.key()) {
            Some(verdict) => &verdict.note,
            None => self.published.notes.get(&row.verdict.key).map_or("", |note| &note.cause),
        }
    }

    fn mentions(&self, row: &Row<'_>, text: &Text) -> bool {
        let (key, need) = (row.key(), row.need());
        let digits = key.fingerprint.digits();
        let names = [key.cluster.as_str(), key.group.as_str(), str::from_utf8(&digits).unwrap_or_default()];
        let requirements = need.profile.requirements().iter();
        let terms =
            requirements.flat_map(|term| std::iter::once(&term.key).chain(&term.values)).map(|term| &**term);
        let resources = need.aggregate.iter().map(|(name, _)| name.as_str());
        text.is_in(names.into_iter().chain([self.note(row)]).chain(terms).chain(resources))
    }

    fn matches(&self, row: &Row<'_>, query: &NeedQuery) -> bool {
        // A status takes several hash lookups, so a scan without that filter does not compute it.
        let has_status = || {
            let status = self.status(row);
            allows(&query.statuses, &status) && allows(&query.reasons, &row.reason(status))
        };
        query.prefix.matches(Some(row.key().fingerprint))
            && (query.statuses.is_empty() && query.reasons.is_empty() || has_status())
            && (query.text.is_empty() || self.mentions(row, &query.text))
    }

    /// One page, and for each row the key under which its machines are acquired.
    pub(super) fn list(&self, query: &NeedQuery) -> (ListNeedsResponse, Vec<NeedKey>) {
        let mut response = ListNeedsResponse::default();
        let mut facets = ["status", "reason", "cluster", "priority_class", "gang"].map(Counter::new);
        let (mut deficit, mut first) = (Deficit::default(), BTreeMap::new());
        for row in self.rows(query.cluster.as_ref()).filter(|row| self.matches(row, query)) {
            response.total += 1;
            if query.facets {
                let status = self.status(&row);
                let reason = row.reason(status);
                let profile = &row.need().profile;
                let gang = if profile.same().is_some() { "true" } else { "false" };
                let cluster = row.key().cluster.as_str();
                let values =
                    [status.as_str_name(), reason.as_str_name(), cluster, class(profile.priority()), gang];
                facets.iter_mut().zip(values).for_each(|(facet, value)| facet.add(value, Sum::one(0)));
                self.missing(&row)
                    .filter(|_| status == NeedStatus::Unmet)
                    .inspect(|missing| deficit.add(missing));
            }
            // One more than the page tells whether there is a next one.
            if query.size > 0
                && query.after.as_ref().is_none_or(|after| row.compare(query.order, after).is_gt())
                && page::make_room(&mut first, query.size + 1, |last| row.compare(query.order, last).is_lt())
            {
                first.insert(row.sort_key(query.order), row);
            }
        }
        let (needs, more) = page::fill(first.values(), query.size, |row| NeedRow {
            view: Some(super::need_view(&self.published, &self.placement, row.verdict, row.gang.as_ref())),
            status: self.status(row).into(),
            obstacle: None,
        });
        if let Some((first, second, key, gang)) = first.keys().take(needs.len()).next_back().filter(|_| more)
        {
            let (cluster, group) = (key.cluster.to_string(), key.group.as_str().to_owned());
            let token: Token =
                (query.order.into(), *first, *second, cluster, key.fingerprint.to_string(), group, *gang);
            response.next_page_token = serde_json::json!(token).to_string();
        }
        if query.facets {
            response.facets = facets.into_iter().map(Counter::finish).collect();
            response.deficit = Some((&deficit.finish()).into());
        }
        let keys = first.values().take(needs.len()).map(|row| row.verdict.key.clone()).collect();
        (ListNeedsResponse { needs, ..response }, keys)
    }
}

/// The classes of the metric `shortfalls_by_priority`.
fn class(priority: i32) -> &'static str {
    match priority {
        1_000_000.. => "critical",
        1_000.. => "service",
        100.. => "batch",
        _ => "other",
    }
}

/// A sum of many vectors, without a new vector for each.
#[derive(Debug, Default)]
pub(super) struct Deficit(BTreeMap<bigfleet_types::ResourceName, i64>);

impl Deficit {
    pub(super) fn add(&mut self, missing: &Resources) {
        for (name, amount) in missing.iter() {
            let sum = self.0.entry(name.clone()).or_default();
            *sum = sum.saturating_add(amount);
        }
    }

    pub(super) fn finish(self) -> Resources {
        Resources::from_amounts(self.0)
    }
}
