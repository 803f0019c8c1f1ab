//! Symbol tables. Strings are interned when they enter the engine, so that no phase compares strings.
//!
//! Indices depend on the order of events. They may identify things, but must never order anything that a
//! decision depends on.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::ClusterId;

use super::attribution::{NeedAttribution, Owner, OwnerName};
use super::commitments::Commitment;
use super::resource_vector::Dimensions;
use crate::base::dictionary::{Dictionary, Strings};
use crate::base::hash::Set;
use crate::base::index::{AttributionIx, ClusterIx, KeyIx, ValueIx};

/// A table of interned strings.
#[derive(Debug, Default)]
pub(crate) struct Interner {
    numbers: Dictionary,
    /// The same strings in a form that verdicts can share.
    texts: Vec<Arc<str>>,
    /// Numbers below this one are constants without a string.
    reserved: u32,
}

impl Interner {
    fn with_reserved(reserved: u32) -> Self {
        Self { reserved, ..Self::default() }
    }

    /// The number of a string, which is added if it is new.
    pub(crate) fn intern(&mut self, text: &str) -> u32 {
        let number = self.numbers.intern(text.as_bytes());
        if number as usize == self.texts.len() {
            self.texts.push(text.into());
        }
        number + self.reserved
    }

    /// The string of a number; `None` for a reserved one.
    fn text(&self, number: u32) -> Option<&Arc<str>> {
        self.texts.get(number.checked_sub(self.reserved)? as usize)
    }

    fn get(&self, text: &str) -> Option<u32> {
        self.numbers.find(text.as_bytes()).map(|number| number + self.reserved)
    }

    pub(crate) fn len(&self) -> usize {
        self.numbers.len() + self.reserved as usize
    }
}

/// A copy of the cluster ids and attributions, for a snapshot.
#[derive(Debug)]
pub(crate) struct Texts {
    names: Vec<ClusterId>,
    attributions: Strings,
}

impl Texts {
    pub(crate) fn cluster(&self, cluster: ClusterIx) -> &ClusterId {
        &self.names[cluster.at()]
    }

    /// The fingerprint and group of an attribution.
    pub(crate) fn attribution(&self, attribution: AttributionIx) -> Option<(&str, &str)> {
        NeedAttribution::split(self.attributions.get(attribution.at()))
    }
}

/// All symbol tables. They only grow; the engine rebuilds them when most entries are unused.
#[derive(Debug)]
pub(crate) struct Symbols {
    /// The number of rebuilds so far. Indices from another epoch are invalid.
    pub(crate) epoch: u32,
    clusters: Dictionary,
    names: Vec<ClusterId>,
    keys: Interner,

    values: Interner,
    attributions: Dictionary,
    /// By [`AttributionIx`]: whether it ever belonged to a gang.
    of_gangs: Vec<bool>,
    hosts: Set<ValueIx>,
    /// Some gang needs a single host, so every hostname has its own class.
    pub(crate) distinct_hosts: bool,
    /// The clusters that have had machines which no other cluster can join. A rebuild keeps them.
    pub(crate) dedicated: BTreeSet<String>,
    /// Whether a class has had [`bigfleet_types::keys::KEEPS_DISK`].
    pub(crate) has_kept_disks: bool,
    /// The values that classes have had for [`bigfleet_types::keys::USED_BY`].
    pub(crate) disk_users: BTreeSet<Arc<str>>,
    /// The commitments that the classes reflect. A change needs a rebuild.
    pub(crate) commitments: Arc<[Commitment]>,
    pub(crate) dimensions: Dimensions,
    /// A requirement mentions a key or hostname that the classes do not reflect, so a rebuild is needed.
    pub(crate) classes_stale: bool,
    /// By cluster: see [`Self::rank`].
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

            values,
            attributions,
            of_gangs: Vec::new(),
            hosts: Set::default(),
            distinct_hosts: false,
            dedicated: BTreeSet::new(),
            has_kept_disks: false,
            disk_users: BTreeSet::new(),
            commitments: Arc::default(),
            dimensions: Dimensions::default(),
            classes_stale: false,
            ranks: Vec::new(),
        }
    }
}

impl Symbols {
    /// Whether a disk may keep some machine from some cluster.
    pub(crate) fn disks_restrict(&self) -> bool {
        self.has_kept_disks || !self.disk_users.is_empty()
    }

    pub(crate) fn owner(&mut self, name: &OwnerName<'_>) -> Owner {
        Owner { cluster: self.cluster(name.cluster), attribution: self.attribution(name.attribution.bytes()) }
    }

    /// Interns the owner with this cluster id and attribution.
    pub(crate) fn owner_of_bytes(&mut self, cluster: &[u8], attribution: &[u8]) -> Owner {
        let number = self.clusters.intern(cluster);
        if self.names.len() < self.clusters.len() {
            self.names.push(ClusterId::trusted(String::from_utf8_lossy(cluster)));
        }
        Owner { cluster: number.into(), attribution: self.attributions.intern(attribution).into() }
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

    /// Interns the key of a live requirement. A new key makes the classes stale.
    pub(crate) fn mention_key(&mut self, key: &Arc<str>) -> KeyIx {
        let known = self.keys.len();
        let ix = KeyIx::from(self.keys.intern(key));
        self.classes_stale |= ix.at() == known;
        ix
    }

    /// Interns a hostname in a live requirement. A new hostname makes the classes stale.
    pub(crate) fn mention_host(&mut self, host: &str) -> ValueIx {
        let value = self.value(host);
        self.classes_stale |= self.hosts.insert(value);
        value
    }

    /// Interns the only cluster of a machine. The rows of a new one must be compiled again, with their [`Self::scope`].
    pub(crate) fn dedicate(&mut self, cluster: &str) -> ValueIx {
        self.classes_stale |= self.dedicated.insert(cluster.to_owned());
        self.value(cluster)
    }

    /// Which dedicated machines a cluster can take. Clusters without any share [`ValueIx::ABSENT`], and so their caches.
    pub(crate) fn scope(&self, cluster: &ClusterId) -> ValueIx {
        let value = self.dedicated.get(cluster.as_str()).and_then(|name| self.values.get(name));
        value.map_or(ValueIx::ABSENT, ValueIx::from)
    }

    /// The keys that live requirements mention, by [`KeyIx`].
    pub(crate) fn mentioned_keys(&self) -> &[Arc<str>] {
        &self.keys.texts
    }

    pub(crate) fn value(&mut self, text: &str) -> ValueIx {
        ValueIx::from(self.values.intern(text))
    }

    /// The string of a value; `None` for a reserved one.
    pub(crate) fn value_text(&self, value: ValueIx) -> Option<&Arc<str>> {
        self.values.text(value.into())
    }

    /// The value of a hostname in a class: [`ValueIx::OTHER_HOST`] unless some Need can distinguish it.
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

    /// Interns the bytes of a [`NeedAttribution`].
    pub(crate) fn attribution(&mut self, bytes: &[u8]) -> AttributionIx {
        AttributionIx::from(self.attributions.intern(bytes))
    }

    /// Records that an attribution belongs to a gang.
    pub(crate) fn mention_gang(&mut self, attribution: AttributionIx) {
        self.of_gangs.resize(self.attributions.len(), false);
        self.of_gangs[attribution.at()] = true;
    }

    /// Whether an attribution has belonged to a gang since the last rebuild.
    pub(crate) fn is_of_gang(&self, attribution: AttributionIx) -> bool {
        self.of_gangs.get(attribution.at()) == Some(&true)
    }

    /// By [`AttributionIx`]. The list only grows.
    pub(crate) fn attributions(&self) -> &Strings {
        self.attributions.texts()
    }

    /// The cluster ids, combined with a copy of [`Self::attributions`].
    pub(crate) fn texts_with(&self, attributions: Strings) -> Texts {
        Texts { names: self.names.clone(), attributions }
    }

    pub(crate) fn name(&self, cluster: ClusterIx) -> &ClusterId {
        &self.names[cluster.at()]
    }

    /// The group of an attribution; empty if it has none.
    pub(crate) fn group(&self, attribution: AttributionIx) -> &str {
        NeedAttribution::split(self.attributions().get(attribution.at())).map_or("", |(_, group)| group)
    }

    /// Whether the Need is unknown, as when a provider has lost a machine's metadata.
    pub(crate) fn is_unattributed(&self, attribution: AttributionIx) -> bool {
        self.attributions().get(attribution.at()).is_empty()
    }

    /// Translates an owner from the tables of `old` to these.
    pub(crate) fn renumbered(&mut self, Owner { cluster, attribution }: Owner, old: &Self) -> Owner {
        Owner {
            cluster: self.cluster(old.name(cluster)),
            attribution: self.attribution(old.attributions.texts().get(attribution.at())),
        }
    }

    /// The total number of symbols, which tells when a rebuild is due.
    pub(crate) fn size(&self) -> usize {
        self.values.len()
            + self.attributions.len()
            + self.names.len()
            + self.keys.len()
            + self.dimensions.len()
    }

    /// Updates the cluster ranks after clusters were added.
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

    /// The position of a cluster in the byte order of ids, as of the last [`Self::settle`].
    pub(crate) fn rank(&self, cluster: ClusterIx) -> u32 {
        self.ranks[cluster.at()]
    }
}
