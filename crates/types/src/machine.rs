//! A machine as its provider describes it, with the attribution of the Need that it was bound for.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use crate::{
    ClusterId, Launch, MachineId, MachineState, NanoDollars, Need, Probability, Resources, StampedPenalty,
    keys,
};

/// How a machine is paid for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
#[repr(u8)]
pub enum CapacityType {
    /// The provider did not specify a type.
    #[default]
    Unspecified = 0,
    /// Owned hardware, with no additional cost when used.
    BareMetal = 1,
    /// Paid for in advance.
    Reserved = 2,
    /// Paid by the hour.
    OnDemand = 3,
    /// Paid by the hour, and may be interrupted.
    Spot = 4,
}

impl CapacityType {
    /// Whether a host that is deleted and created again has a new disk. Owned hardware is only switched off.
    #[must_use]
    pub fn loses_disk_on_delete(self) -> bool {
        self != Self::BareMetal
    }

    /// Converts a wire number. Returns `None` for unknown numbers.
    #[must_use]
    pub fn from_number(number: i32) -> Option<Self> {
        Some(match number {
            0 => Self::Unspecified,
            1 => Self::BareMetal,
            2 => Self::Reserved,
            3 => Self::OnDemand,
            4 => Self::Spot,
            _ => return None,
        })
    }

    /// The value of the capacity-type label; `None` if unspecified.
    #[must_use]
    pub fn label(self) -> Option<&'static str> {
        match self {
            Self::Unspecified => None,
            Self::BareMetal => Some("bare-metal"),
            Self::Reserved => Some("reserved"),
            Self::OnDemand => Some("on-demand"),
            Self::Spot => Some("spot"),
        }
    }

    /// The name in metrics.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Unspecified => "Unspecified",
            Self::BareMetal => "BareMetal",
            Self::Reserved => "Reserved",
            Self::OnDemand => "OnDemand",
            Self::Spot => "Spot",
        }
    }
}

impl fmt::Display for CapacityType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.label().unwrap_or("unspecified"))
    }
}

/// The labels of a machine, sorted by key. Clones share them.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Labels(Arc<[(Arc<str>, Arc<str>)]>);

impl Labels {
    /// The value of a label.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Arc<str>> {
        let at = self.0.binary_search_by(|(known, _)| (**known).cmp(key)).ok()?;
        Some(&self.0[at].1)
    }

    /// Iterates over keys and values, sorted by key.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&Arc<str>, &Arc<str>)> {
        self.0.iter().map(|(key, value)| (key, value))
    }

    /// The number of labels.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there are no labels.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Keeps only the labels for which `keep` holds.
    pub fn retain(&mut self, mut keep: impl FnMut(&Arc<str>, &Arc<str>) -> bool) {
        *self = self.0.iter().filter(|(key, value)| keep(key, value)).cloned().collect();
    }

    /// Sets a label. This copies all labels, so use `collect` to set many.
    pub fn insert(&mut self, key: Arc<str>, value: Arc<str>) {
        *self = self.0.iter().cloned().chain([(key, value)]).collect();
    }
}

impl FromIterator<(Arc<str>, Arc<str>)> for Labels {
    /// Accepts any order. For a duplicate key, the last value wins.
    fn from_iter<I: IntoIterator<Item = (Arc<str>, Arc<str>)>>(labels: I) -> Self {
        let mut labels: Vec<_> = labels.into_iter().collect();
        if !labels.is_sorted_by(|(a, _), (b, _)| a < b) {
            labels.sort_by(|(a, _), (b, _)| a.cmp(b));
            labels.dedup_by(|(later, new), (kept, value)| {
                let same = later == kept;
                if same {
                    *value = new.clone();
                }
                same
            });
        }
        Self(labels.into())
    }
}

impl<const N: usize> From<[(Arc<str>, Arc<str>); N]> for Labels {
    fn from(labels: [(Arc<str>, Arc<str>); N]) -> Self {
        labels.into_iter().collect()
    }
}

impl From<BTreeMap<Arc<str>, Arc<str>>> for Labels {
    fn from(labels: BTreeMap<Arc<str>, Arc<str>>) -> Self {
        labels.into_iter().collect()
    }
}

/// A provider's reference to one of its hosts.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Host {
    /// The provider's name.
    pub provider: Arc<str>,
    /// The provider's reference, such as an instance id.
    pub reference: Arc<str>,
}

/// The Need for which a machine was bound. The fields are independent: after a restart some may be missing.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Attribution {
    /// The Need's priority.
    pub priority: Option<i32>,
    /// The Need's interruption penalty.
    pub interruption: Option<StampedPenalty>,
    /// The Need's reclamation penalty.
    pub reclamation: Option<StampedPenalty>,
    /// The profile's fingerprint. It is kept as text, because a value written by another implementation
    /// matches none of our profiles but still counts as an attribution.
    pub fingerprint: Option<Arc<str>>,
    /// The Need's group.
    pub group: Option<Arc<str>>,
}

impl Attribution {
    /// Builds the attribution for `need`.
    #[must_use]
    pub fn of(need: &Need) -> Self {
        Self {
            priority: Some(need.profile.priority()),
            interruption: Some(need.profile.interruption().into()),
            reclamation: Some(need.profile.reclamation().into()),
            fingerprint: Some(need.profile.fingerprint().to_string().into()),
            group: Some(need.group.as_str().into()),
        }
    }

    /// Whether no field is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// How a machine's binding differs from those of the shard that reads its record.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Foreign {
    /// The other shard that bound it. The other fields are then not set.
    pub shard: Option<Arc<str>>,
    /// The identity of the cluster that it was bound to, which the reader has not verified as its own.
    pub identity: Option<Arc<str>>,
    /// The name that its provider had when the reader bound it, if the provider has another now.
    pub provider_name: Option<Arc<str>>,
}

/// A machine or quota slot. All fields except the last two are reported by the provider.
///
/// A value that passed validation is consistent: Configuring, Configured and Draining machines have a cluster;
/// Speculative, Creating, Idle and Deleting ones have none, and no attribution.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Machine {
    /// The id, which never changes.
    pub id: MachineId,
    /// The lifecycle state.
    pub state: MachineState,
    /// The backing host, if one exists.
    pub host: Option<Host>,
    /// The cluster that it belongs to.
    pub cluster: Option<ClusterId>,
    /// The cluster whose data may be on the disk of an unbound machine, if its provider records that.
    pub last_cluster: Option<ClusterId>,
    /// The instance type; empty if unspecified.
    pub instance_type: Arc<str>,
    /// The zone; empty if unspecified.
    pub zone: Arc<str>,
    /// How it is paid for.
    pub capacity_type: CapacityType,
    /// The price per hour.
    pub price: NanoDollars,
    /// The provider's estimate of the probability of an interruption.
    pub interruption_probability: Probability,
    /// The total resources of the hardware.
    pub resources: Resources,
    /// The resources available to pods; empty if unspecified.
    pub allocatable: Resources,
    /// The provider's labels, without those that stand for a field of `launch`.
    pub labels: Labels,
    /// How its host starts and ends.
    pub launch: Launch,
    /// The reason for the machine's failure; empty unless it failed.
    pub last_error: Arc<str>,
    /// The Need for which the machine was bound.
    pub attribution: Attribution,
    /// `None` if it is unbound, or its binding is the reader's own.
    pub foreign: Option<Box<Foreign>>,
}

impl Machine {
    /// Whether both machines have the same instance type, zone, capacity type, price, interruption
    /// probability, resources, labels, launch and foreign binding. Id, state, host, clusters, attribution and last error may differ.
    #[must_use]
    pub fn is_same_kind(&self, other: &Self) -> bool {
        let Self {
            instance_type,
            zone,
            capacity_type,
            price,
            interruption_probability,
            resources,
            allocatable,
            labels,
            launch,
            foreign,
            id: _,
            state: _,
            host: _,
            cluster: _,
            last_cluster: _,
            last_error: _,
            attribution: _,
        } = self;
        (instance_type, zone, labels) == (&other.instance_type, &other.zone, &other.labels)
            && (*capacity_type, *price) == (other.capacity_type, other.price)
            && *interruption_probability == other.interruption_probability
            && (resources, allocatable) == (&other.resources, &other.allocatable)
            && (launch, foreign) == (&other.launch, &other.foreign)
    }

    /// Creates a machine with only an id and a state. Tests and seed data fill in the rest.
    #[must_use]
    pub fn new(id: MachineId, state: MachineState) -> Self {
        Self {
            id,
            state,
            host: None,
            cluster: None,
            last_cluster: None,
            instance_type: "".into(),
            zone: "".into(),
            capacity_type: CapacityType::Unspecified,
            price: NanoDollars::ZERO,
            interruption_probability: Probability::ZERO,
            resources: Resources::EMPTY,
            allocatable: Resources::EMPTY,
            labels: Labels::default(),
            last_error: "".into(),
            attribution: Attribution::default(),
            launch: Launch::default(),
            foreign: None,
        }
    }

    /// Replaces its labels. Those that stand for a field of [`Launch`] set that field.
    #[must_use]
    pub fn with_labels(mut self, mut labels: Labels) -> Self {
        // Machines share their labels, and most have none of these.
        if labels.iter().any(|(key, value)| self.launch.read_label(key, value)) {
            labels.retain(|key, value| !self.launch.read_label(key, value));
        }
        Self { labels, ..self }
    }

    /// Its labels, with those that stand for its launch.
    #[must_use]
    pub fn all_labels(&self) -> BTreeMap<&str, &str> {
        self.labels.iter().map(|(key, value)| (&**key, &**value)).chain(self.launch.labels()).collect()
    }

    /// Changes [`Self::foreign`], which becomes `None` if no field is left.
    pub fn change_foreign(&mut self, change: impl FnOnce(&mut Foreign)) {
        let mut foreign = self.foreign.take().unwrap_or_default();
        change(&mut foreign);
        self.foreign = (*foreign != Foreign::default()).then_some(foreign);
    }

    /// The shard that bound it, if that is not the reader.
    #[must_use]
    pub fn other_owner(&self) -> Option<&Arc<str>> {
        self.foreign.as_ref()?.shard.as_ref()
    }

    /// The name of its provider, which is [`crate::provider::DEFAULT`] for the unnamed one.
    #[must_use]
    pub fn provider(&self) -> &str {
        self.labels.get(keys::PROVIDER).map_or(crate::provider::DEFAULT, |name| name)
    }

    /// The name of the provider's recipe for its host; empty if there is none.
    #[must_use]
    pub fn node_class(&self) -> &str {
        self.launch.node_class.as_deref().unwrap_or_default()
    }

    /// Whether it is Failed because its launch was refused, which left no host.
    #[must_use]
    pub fn is_refused(&self) -> bool {
        self.state == MachineState::Failed && self.host.is_none() && self.launch.was_refused
    }

    /// Whether it can join `cluster`, or with `None` every cluster.
    #[must_use]
    pub fn can_join(&self, cluster: Option<&ClusterId>) -> bool {
        self.launch.only_cluster.as_ref().is_none_or(|only| cluster == Some(only))
    }

    /// Whether its price is charged in its present state.
    #[must_use]
    pub fn incurs_cost(&self) -> bool {
        match self.state {
            MachineState::Speculative => false,
            MachineState::Failed => self.host.is_some(),
            state => state.is_bound() || !self.launch.is_single_use,
        }
    }

    /// The resources available to pods: `allocatable` if specified, otherwise `resources`.
    #[must_use]
    pub fn capacity(&self) -> &Resources {
        if self.allocatable.is_empty() { &self.resources } else { &self.allocatable }
    }

    /// The value that requirements on `key` are matched against: the dedicated field if it is not empty,
    /// otherwise the label. The hostname defaults to the machine's id.
    #[must_use]
    pub fn attribute(&self, key: &str) -> Option<&str> {
        let field = match key {
            keys::INSTANCE_TYPE | keys::INSTANCE_TYPE_BETA => Some(&*self.instance_type),
            keys::ZONE | keys::ZONE_BETA => Some(&*self.zone),
            keys::CAPACITY_TYPE | keys::CAPACITY_TYPE_KARPENTER => self.capacity_type.label(),
            _ => self.launch.label(key),
        };
        let label = || self.labels.get(key).map(|value| &**value);
        let hostname = || (key == keys::HOSTNAME).then(|| self.id.as_str());
        field.filter(|value| !value.is_empty()).or_else(label).or_else(hostname)
    }
}
