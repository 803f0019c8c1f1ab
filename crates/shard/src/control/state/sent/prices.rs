//! The price lists, which clusters have them, and which are due for one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::PriceList;
use bigfleet_types::{ClusterId, UnixNanos, provider};

use super::price_list::{EncodedList, free};
use crate::control::state::inventory::capacity_counts::CapacityCounts;
use crate::control::state::restrictions::avoidance::Avoidance;
use crate::providers::NameSet;
use crate::shared_frame::{PriceFrames, SharedFrame};

const REFRESH: Duration = Duration::from_secs(300);
/// An empty list is looked at sooner, because a new shard gets its machines after its first cycles.
const REFRESH_EMPTY: Duration = Duration::from_secs(10);
/// How often new stock is looked for after a refusal, and with named providers free machines, for which operators give up
/// a cloud's nodes.
const CHECK_EVERY: Duration = Duration::from_secs(10);
/// The rate at which lists are sent: about 200 catalogues of EC2 a second. The kernel buffers what an operator has not read.
const BYTES_PER_SECOND: u64 = 64 << 20;
/// One cycle sends at most what that rate allows in this time.
const BURST: Duration = Duration::from_millis(500);

/// The providers that a cluster uses, the labels of its catalogue, and its [`CapacityCounts::scope`].
type ListKey = (NameSet, Vec<Arc<str>>, Option<ClusterId>);

/// What a cluster's session has been sent.
#[derive(Debug)]
struct Received {
    key: Arc<ListKey>,
    version: u64,
    /// The version of the list that its changes refer to.
    base: Option<u64>,
}

#[derive(Debug, Default)]
pub(crate) struct SentPrices {
    lists: BTreeMap<Arc<ListKey>, EncodedList>,
    /// The lists that must be built again before they are sent.
    outdated: BTreeSet<Arc<ListKey>>,
    last_version: u64,
    receivers: BTreeMap<ClusterId, Received>,
    /// The clusters that get a list as soon as the rate allows it.
    pub(crate) due: BTreeSet<ClusterId>,
    /// When the lists that were sent will have used up their share of the rate.
    busy_until: UnixNanos,
    next_refresh: UnixNanos,
    next_owned_check: UnixNanos,
    /// The number of the next class when the lists were last looked at. A catalogue must not lack a new one for long.
    classes_seen: usize,
    /// The number of scopes at that time.
    scopes_seen: usize,
    /// The clusters that were refused a replacement. An operator asks again when it gets a list.
    refused: BTreeSet<ClusterId>,
    /// The numbers of the classes that have been in stock ever since those refusals.
    in_stock: Option<BTreeSet<usize>>,
    next_stock_check: UnixNanos,
}

fn in_stock(counts: &CapacityCounts, avoidance: &Avoidance) -> BTreeSet<usize> {
    let classes = counts.from(0).filter(|(_, class)| {
        !class.idle.is_empty() || (!class.speculative.is_empty() && avoidance.level(&class.sample) == 0)
    });
    classes.map(|(number, _)| number).collect()
}

impl SentPrices {
    /// Records the clusters that this cycle has `refused` a replacement. Those of earlier refusals become due if another
    /// class of machines is in stock now.
    pub(crate) fn watch_stock(
        &mut self,
        now: UnixNanos,
        refused: BTreeSet<ClusterId>,
        (counts, avoidance): (&CapacityCounts, &Avoidance),
    ) {
        if refused.is_subset(&self.refused) && (self.refused.is_empty() || now < self.next_stock_check) {
            return;
        }
        self.next_stock_check = now.after(CHECK_EVERY);
        let current = in_stock(counts, avoidance);
        let has_grown = self.in_stock.as_ref().is_none_or(|before| !current.is_subset(before));
        self.in_stock = Some(current);
        if has_grown && !self.refused.is_empty() {
            // Only these clusters get a current list at once. The others get it at the next refresh.
            self.outdated.extend(self.lists.keys().cloned());
            self.due.append(&mut self.refused);
        }
        self.refused.extend(refused);
    }

    /// Lets every refused cluster ask again, because the limits have changed.
    pub(crate) fn end_refusals(&mut self) {
        (self.in_stock, self.next_stock_check) = (None, UnixNanos(i64::MIN));
    }

    /// Builds the lists again if it is time. The clusters whose list has changed become due.
    pub(crate) fn refresh(&mut self, now: UnixNanos, counts: &CapacityCounts) {
        // A cluster that gets its first dedicated machines needs a list of its own.
        let has_new_scope = std::mem::replace(&mut self.scopes_seen, counts.scopes()) != counts.scopes();
        if !has_new_scope && now < self.next_refresh && !self.has_changed_early(now, counts) {
            return;
        }
        let used = BTreeSet::from_iter(self.receivers.values().map(|received| &received.key));
        self.lists.retain(|key, _| used.contains(key));
        self.outdated.clear();
        let mut is_empty = self.lists.is_empty();
        for (key, encoded) in &mut self.lists {
            let list = list(counts, key);
            is_empty |= list.offerings.is_empty();
            self.last_version += 1;
            encoded.update(&list, self.last_version);
        }
        self.next_refresh = now.after(if is_empty { REFRESH_EMPTY } else { REFRESH });
        for (cluster, Received { key, version, .. }) in &self.receivers {
            if self.lists.get(key).is_none_or(|list| list.version != *version)
                || counts.scope(cluster) != key.2.as_ref()
            {
                self.due.insert(cluster.clone());
            }
        }
    }

    fn has_changed_early(&mut self, now: UnixNanos, counts: &CapacityCounts) -> bool {
        if now < self.next_owned_check {
            return false;
        }
        self.next_owned_check = now.after(CHECK_EVERY);
        if std::mem::replace(&mut self.classes_seen, counts.next()) != counts.next()
            && self.lists.keys().any(|key| !key.1.is_empty())
        {
            return true;
        }
        counts.from(0).any(|(_, class)| class.sample.provider() != provider::DEFAULT)
            && self.lists.iter().any(|(key, sent)| free(&list(counts, key)) != sent.free)
    }

    /// Makes a cluster due, unless it has a list with these labels.
    pub(crate) fn require(&mut self, cluster: &ClusterId, keys: &[Arc<str>]) {
        if self.receivers.get(cluster).is_none_or(|received| received.key.1 != keys) {
            self.due.insert(cluster.clone());
        }
    }

    /// Whether the rate allows another list.
    pub(crate) fn may_send(&self, now: UnixNanos) -> bool {
        self.busy_until.since(now) < BURST
    }

    /// The frames that bring a cluster up to date. It then counts as having them.
    pub(crate) fn take_for(
        &mut self,
        now: UnixNanos,
        cluster: &ClusterId,
        (providers, keys, accepts_changes): (&NameSet, &[Arc<str>], bool),
        counts: &CapacityCounts,
    ) -> PriceFrames {
        let key = Arc::new((providers.clone(), keys.to_vec(), counts.scope(cluster).cloned()));
        let key = self.lists.get_key_value(&key).map_or(key.clone(), |(shared, _)| shared.clone());
        self.last_version += 1;
        let version = self.last_version;
        let encoded =
            self.lists.entry(key.clone()).or_insert_with(|| EncodedList::new(list(counts, &key), version));
        if self.outdated.remove(&key) {
            encoded.update(&list(counts, &key), version);
        }
        let (frames, base) = if accepts_changes {
            let (frames, base) =
                encoded.with_changes(self.receivers.get(cluster).and_then(|received| received.base));
            (frames, Some(base))
        } else {
            (PriceFrames { whole: Some(encoded.whole.clone()), changes: None }, None)
        };
        self.receivers.insert(cluster.clone(), Received { key, version: encoded.version, base });
        let bytes = frames.iter().map(SharedFrame::len).sum::<usize>() as u64;
        self.busy_until =
            self.busy_until.max(now).after(Duration::from_nanos(bytes * 1_000_000_000 / BYTES_PER_SECOND));
        frames
    }

    pub(crate) fn forget(&mut self, cluster: &ClusterId) {
        self.receivers.remove(cluster);
        self.refused.remove(cluster);
        self.due.remove(cluster);
    }
}

fn list(counts: &CapacityCounts, (providers, keys, scope): &ListKey) -> PriceList {
    let classes = counts.from(0).map(|(_, class)| class);
    let classes = classes.filter(|class| {
        class.members > 0
            && providers.contains(class.sample.provider())
            && class.sample.can_join(scope.as_ref())
    });
    let machines = classes.map(|class| {
        let price = class.idle.keys().take(1).chain(class.speculative.keys().take(1)).min();
        (&*class.sample, price.copied().unwrap_or(class.sample.price), price.is_some())
    });
    crate::frames::price_list(machines, keys)
}
