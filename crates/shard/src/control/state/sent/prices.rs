//! The price list, and which clusters have it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::{PriceList, PricedOffering};
use bigfleet_types::{ClusterId, UnixNanos, provider};

use crate::control::state::inventory::capacity_counts::CapacityCounts;
use crate::control::state::restrictions::avoidance::Avoidance;
use crate::providers::NameSet;

const REFRESH: Duration = Duration::from_secs(300);
/// An empty list is looked at sooner, because a new shard gets its machines after its first cycles.
const REFRESH_EMPTY: Duration = Duration::from_secs(10);
/// How often new stock is looked for after a refusal, and with named providers free machines, for which operators give up
/// a cloud's nodes.
const CHECK_EVERY: Duration = Duration::from_secs(10);

/// The providers that a cluster uses, the labels of its catalogue, and its [`CapacityCounts::scope`].
type ListKey = (NameSet, Vec<Arc<str>>, Option<ClusterId>);

#[derive(Debug, Default)]
pub(crate) struct SentPrices {
    lists: BTreeMap<ListKey, PriceList>,
    next_refresh: UnixNanos,
    next_owned_check: UnixNanos,
    /// The clusters whose session has the current list, with its labels.
    receivers: BTreeMap<ClusterId, Vec<Arc<str>>>,
    /// The number of the next class when the lists were last looked at. A catalogue must not lack a new one for long.
    classes_seen: usize,
    /// The clusters that were refused a replacement. An operator asks again when it gets a list.
    refused: BTreeSet<ClusterId>,
    /// The numbers of the classes that have been in stock ever since those refusals.
    in_stock: Option<BTreeSet<usize>>,
    next_stock_check: UnixNanos,
    /// Whether `lists` may be newer than what some receivers have.
    is_ahead: bool,
    /// The number of scopes when `lists` were built.
    scopes_seen: usize,
}

fn in_stock(counts: &CapacityCounts, avoidance: &Avoidance) -> BTreeSet<usize> {
    let classes = counts.from(0).filter(|(_, class)| {
        !class.idle.is_empty() || (!class.speculative.is_empty() && avoidance.level(&class.sample) == 0)
    });
    classes.map(|(number, _)| number).collect()
}

impl SentPrices {
    /// Records the clusters that this cycle has `refused` a replacement. Returns those of earlier refusals that need a
    /// list, because another class of machines is in stock now.
    pub(crate) fn watch_stock(
        &mut self,
        now: UnixNanos,
        refused: BTreeSet<ClusterId>,
        (counts, avoidance): (&CapacityCounts, &Avoidance),
    ) -> BTreeSet<ClusterId> {
        if refused.is_subset(&self.refused) && (self.refused.is_empty() || now < self.next_stock_check) {
            return BTreeSet::new();
        }
        self.next_stock_check = now.after(CHECK_EVERY);
        let current = in_stock(counts, avoidance);
        let has_grown = self.in_stock.as_ref().is_none_or(|before| !current.is_subset(before));
        self.in_stock = Some(current);
        let ended = if has_grown { std::mem::take(&mut self.refused) } else { BTreeSet::new() };
        self.refused.extend(refused);
        if !ended.is_empty() {
            // Only these clusters get a current list at once. The others get it at the next refresh.
            self.is_ahead |= !std::mem::take(&mut self.lists).is_empty();
            self.receivers.retain(|cluster, _| !ended.contains(cluster));
        }
        ended
    }

    /// Lets every refused cluster ask again, because the limits have changed.
    pub(crate) fn end_refusals(&mut self) {
        (self.in_stock, self.next_stock_check) = (None, UnixNanos(i64::MIN));
    }

    /// Rebuilds the list if that is due. Returns the clusters that now have an outdated one.
    pub(crate) fn refresh(&mut self, now: UnixNanos, counts: &CapacityCounts) -> BTreeSet<ClusterId> {
        // A cluster that gets its first dedicated machines needs a list of its own.
        if std::mem::replace(&mut self.scopes_seen, counts.scopes()) != counts.scopes() {
            (self.is_ahead, self.next_refresh) = (true, now);
        }
        if now < self.next_refresh && !self.has_changed_early(now, counts) {
            return BTreeSet::new();
        }
        let current = |key: &ListKey| (key.clone(), list(counts, key));
        let lists = BTreeMap::from_iter(self.lists.keys().map(current));
        let is_empty = lists.is_empty() || lists.values().any(|list| list.offerings.is_empty());
        self.next_refresh = now.after(if is_empty { REFRESH_EMPTY } else { REFRESH });
        if !std::mem::take(&mut self.is_ahead) && lists == self.lists {
            return BTreeSet::new();
        }
        self.lists.clear();
        std::mem::take(&mut self.receivers).into_keys().collect()
    }

    fn has_changed_early(&mut self, now: UnixNanos, counts: &CapacityCounts) -> bool {
        if now < self.next_owned_check {
            return false;
        }
        self.next_owned_check = now.after(CHECK_EVERY);
        if std::mem::replace(&mut self.classes_seen, counts.next()) != counts.next()
            && self.lists.keys().any(|(_, keys, _)| !keys.is_empty())
        {
            return true;
        }
        let is_free = |offering: &&PricedOffering| offering.price_per_hour <= 0.0;
        counts.from(0).any(|(_, class)| class.sample.provider() != provider::DEFAULT)
            && self.lists.iter().any(|(key, sent)| {
                let current = list(counts, key);
                current.offerings.iter().filter(is_free).ne(sent.offerings.iter().filter(is_free))
            })
    }

    /// The list, unless the cluster has been sent it.
    pub(crate) fn take_for(
        &mut self,
        cluster: &ClusterId,
        (providers, keys): (&NameSet, &[Arc<str>]),
        counts: &CapacityCounts,
    ) -> Option<PriceList> {
        self.receivers.get(cluster).is_none_or(|sent| sent != keys).then(|| {
            self.receivers.insert(cluster.clone(), keys.to_vec());
            self.lists
                .entry((providers.clone(), keys.to_vec(), counts.scope(cluster).cloned()))
                .or_insert_with_key(|key| list(counts, key))
                .clone()
        })
    }

    pub(crate) fn forget(&mut self, cluster: &ClusterId) {
        self.receivers.remove(cluster);
        self.refused.remove(cluster);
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
