//! Text becomes numbers when it enters the engine, so that no phase compares strings.
//!
//! Numbers depend on the order of arrival. They identify; they never order anything that a decision depends on.

use std::sync::Arc;

use bigfleet_types::ClusterId;

use super::attribution::{NeedAttribution, Owner, OwnerName};
use super::resource_vector::Dimensions;
use crate::base::dictionary::{Dictionary, Strings};
use crate::base::hash::{KeyedMap, Set};
use crate::base::index::{AttributionIx, ClusterIx, KeyIx, ValueIx};

/// A table of texts.
#[derive(Debug, Default)]
pub(crate) struct Interner {
    numbers: KeyedMap<Arc<str>, u32>,
    texts: Vec<Arc<str>>,
    /// Numbers below this were handed out by hand.
    reserved: u32,
}

impl Interner {
    fn with_reserved(reserved: u32) -> Self {
        Self { reserved, ..Self::default() }
    }

    /// The number of a text, new or known.
    pub(crate) fn intern(&mut self, text: &str) -> u32 {
        if let Some(number) = self.numbers.get(text) {
            return *number;
        }
        let number = u32::try_from(self.len()).unwrap_or(u32::MAX);
        let text: Arc<str> = text.into();
        self.texts.push(text.clone());
        self.numbers.insert(text, number);
        number
    }

    /// The text of a number that was not reserved.
    fn text(&self, number: u32) -> Option<&Arc<str>> {
        self.texts.get(number.checked_sub(self.reserved)? as usize)
    }

    fn get(&self, text: &str) -> Option<u32> {
        self.numbers.get(text).copied()
    }

    pub(crate) fn len(&self) -> usize {
        self.numbers.len() + self.reserved as usize
    }
}

/// A copy of the texts behind clusters and stamps.
#[derive(Debug)]
pub(crate) struct Texts {
    names: Vec<ClusterId>,
    attributions: Strings,
}

impl Texts {
    pub(crate) fn cluster(&self, cluster: ClusterIx) -> &ClusterId {
        &self.names[cluster.at()]
    }

    /// Fingerprint and group.
    pub(crate) fn attribution(&self, attribution: AttributionIx) -> Option<(&str, &str)> {
        NeedAttribution::split(self.attributions.get(attribution.at()))
    }
}

/// Every table of texts that the engine needs. Tables only grow; [`crate::Engine`] starts afresh when most of their
/// content is dead.
#[derive(Debug)]
pub(crate) struct Symbols {
    /// How often all was numbered anew before.
    pub(crate) epoch: u32,
    clusters: Dictionary,
    names: Vec<ClusterId>,
    keys: Interner,
    key_texts: Vec<Arc<str>>,
    values: Interner,
    attributions: Dictionary,
    /// By [`AttributionIx`]: it is or was that of some gang.
    of_gangs: Vec<bool>,
    hosts: Set<ValueIx>,
    /// Some gang wants one host: classes tell all hostnames apart.
    pub(crate) distinct_hosts: bool,
    pub(crate) dimensions: Dimensions,
    /// A requirement mentions a key or a hostname that the classes of machines do not reflect yet.
    pub(crate) classes_stale: bool,
    /// The place of each cluster in the byte order of the ids, once settled.
    ranks: Vec<u32>,
}

impl Default for Symbols {
    fn default() -> Self {
        let mut values = Interner::with_reserved(2);
        values.intern("");
        let mut attributions = Dictionary::default();
        attributions.intern(NeedAttribution::default().bytes());
        Self {
            epoch: 0,
            clusters: Dictionary::default(),
            names: Vec::new(),
            keys: Interner::default(),
            key_texts: Vec::new(),
            values,
            attributions,
            of_gangs: Vec::new(),
            hosts: Set::default(),
            distinct_hosts: false,
            dimensions: Dimensions::default(),
            classes_stale: false,
            ranks: Vec::new(),
        }
    }
}

impl Symbols {
    pub(crate) fn owner(&mut self, name: &OwnerName<'_>) -> Owner {
        Owner { cluster: self.cluster(name.cluster), attribution: self.attribution(name.attribution.bytes()) }
    }

    /// The same for some positions of two lists.
    pub(crate) fn owners(
        &mut self,
        clusters: &Strings,
        attributions: &Strings,
        some: &[usize],
    ) -> impl Iterator<Item = Owner> + use<> {
        let (clusters, attributions) =
            (self.clusters.intern_all(clusters, some), self.attributions.intern_all(attributions, some));
        let new = (self.names.len()..self.clusters.len()).map(|at| self.clusters.texts().get(at));
        self.names.extend(new.map(|name| ClusterId::trusted(String::from_utf8_lossy(name))));
        clusters
            .into_iter()
            .zip(attributions)
            .map(|(cluster, attribution)| Owner { cluster: cluster.into(), attribution: attribution.into() })
    }

    pub(crate) fn cluster(&mut self, id: &ClusterId) -> ClusterIx {
        let ix = ClusterIx::from(self.clusters.intern(id.as_str().as_bytes()));
        if ix.at() == self.names.len() {
            self.names.push(id.clone());
        }
        ix
    }

    pub(crate) fn known_cluster(&self, id: &ClusterId) -> Option<ClusterIx> {
        self.clusters.find(id.as_str().as_bytes()).map(ClusterIx::from)
    }

    pub(crate) fn cluster_count(&self) -> usize {
        self.names.len()
    }

    /// The key of a live requirement; a new one makes the classes stale.
    pub(crate) fn mention_key(&mut self, key: &Arc<str>) -> KeyIx {
        let known = self.key_texts.len();
        let ix = KeyIx::from(self.keys.intern(key));
        if ix.at() == known {
            self.key_texts.push(key.clone());
            self.classes_stale = true;
        }
        ix
    }

    /// A hostname in a live requirement; a new one makes the classes stale.
    pub(crate) fn mention_host(&mut self, host: &str) -> ValueIx {
        let value = self.value(host);
        self.classes_stale |= self.hosts.insert(value);
        value
    }

    /// The keys that live requirements mention, by [`KeyIx`].
    pub(crate) fn mentioned_keys(&self) -> &[Arc<str>] {
        &self.key_texts
    }

    pub(crate) fn value(&mut self, text: &str) -> ValueIx {
        ValueIx::from(self.values.intern(text))
    }

    /// The text of a value; none for the reserved ones.
    pub(crate) fn value_text(&self, value: ValueIx) -> Option<&Arc<str>> {
        self.values.text(value.into())
    }

    /// A machine's hostname as classes see it.
    pub(crate) fn host(&mut self, text: &str) -> ValueIx {
        if self.distinct_hosts || text.is_empty() {
            return self.value(text);
        }
        if self.hosts.is_empty() {
            return ValueIx::OTHER_HOST;
        }
        let value = self.values.get(text).map(ValueIx::from);
        value.filter(|value| self.hosts.contains(value)).unwrap_or(ValueIx::OTHER_HOST)
    }

    /// The number of the bytes of a [`NeedAttribution`].
    pub(crate) fn attribution(&mut self, bytes: &[u8]) -> AttributionIx {
        AttributionIx::from(self.attributions.intern(bytes))
    }

    /// Notes the stamp of a gang.
    pub(crate) fn mention_gang(&mut self, attribution: AttributionIx) {
        self.of_gangs.resize(self.attributions.len(), false);
        self.of_gangs[attribution.at()] = true;
    }

    /// Whether a stamp is or was that of some gang.
    pub(crate) fn is_of_gang(&self, attribution: AttributionIx) -> bool {
        self.of_gangs.get(attribution.at()) == Some(&true)
    }

    /// By [`AttributionIx`]. The list only grows.
    pub(crate) fn attributions(&self) -> &Strings {
        self.attributions.texts()
    }

    /// The texts behind clusters and stamps, given a copy of [`Self::attributions`].
    pub(crate) fn texts_with(&self, attributions: Strings) -> Texts {
        Texts { names: self.names.clone(), attributions }
    }

    pub(crate) fn name(&self, cluster: ClusterIx) -> &ClusterId {
        &self.names[cluster.at()]
    }

    /// Gives the numbers of what `old` numbers so.
    pub(crate) fn renumbered(&mut self, Owner { cluster, attribution }: Owner, old: &Self) -> Owner {
        Owner {
            cluster: self.cluster(old.name(cluster)),
            attribution: self.attribution(old.attributions.texts().get(attribution.at())),
        }
    }

    /// How many texts are kept, for the decision to start afresh.
    pub(crate) fn size(&self) -> usize {
        self.values.len()
            + self.attributions.len()
            + self.names.len()
            + self.key_texts.len()
            + self.dimensions.len()
    }

    /// Brings the order of clusters up to date.
    pub(crate) fn settle(&mut self) {
        if self.ranks.len() == self.names.len() {
            return;
        }
        let mut sorted: Vec<_> = (0..self.names.len()).collect();
        sorted.sort_unstable_by(|a, b| self.names[*a].cmp(&self.names[*b]));
        self.ranks.resize(sorted.len(), 0);
        for (rank, position) in (0..).zip(sorted) {
            self.ranks[position] = rank;
        }
    }

    /// The place of a cluster in the byte order of the ids, once settled.
    pub(crate) fn rank(&self, cluster: ClusterIx) -> u32 {
        self.ranks[cluster.at()]
    }
}
