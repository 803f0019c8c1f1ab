//! The machines that BigFleet may buy: for each node group, the catalogue's types in the group's zones.

use std::collections::{BTreeMap, BTreeSet};
use std::ptr;
use std::sync::Arc;

use bigfleet_engine::Facts;
use bigfleet_engine::fleet_policy::Commitment;
use bigfleet_operator::placement::Labels;
use bigfleet_types::attributes;
use bigfleet_types::{
    CapacityType, Machine, MachineId, MachineState, NanoDollars, ResourceName, Resources, is_extended,
};

use super::Options;
use super::cluster::Pod;
use super::groups::{GROUP, Group, Priced, Today};
use super::labels::{self, Scope};
use super::requirements::{Requirements, risk, type_label};
use super::{Catalogue, Entry};

/// The most machines on offer. Above it every type has fewer, which can only raise BigFleet's cost.
const MAX_MACHINES: u64 = 500_000;
const PODS: &str = "pods";
const DEFAULT_PODS: i64 = 110;
const MIB: i64 = 1 << 20;

/// Equal machines.
struct Offer<'a> {
    entry: &'a Entry,
    machine: Machine,
    count: u64,
    /// Whether a node of today has its type, which a pod may then select.
    is_known: bool,
}

/// The pods of one group.
#[derive(Clone, Default)]
struct Demand {
    pods: u64,
    requests: Resources,
}

/// Returns the machines, and a sentence for each requirement that could not be checked.
pub(super) fn machines(
    today: &Today<'_>,
    (pods, kept): (&[(&Pod, &Priced<'_>)], &BTreeSet<&str>),
    catalogue: &Catalogue,
    options: &Options,
    commitments: &[Commitment],
) -> (Vec<(Machine, Facts)>, BTreeSet<String>) {
    let mut demand = vec![Demand::default(); today.groups.len()];
    for (pod, node) in pods {
        let sum = &mut demand[node.group];
        (sum.pods, sum.requests) = (sum.pods + 1, sum.requests.add(&pod.workload.spec.requests));
    }
    // The smallest node of each type, without those that have not reported their size.
    let mut samples: BTreeMap<&str, &Priced<'_>> = BTreeMap::new();
    for node in today.nodes().filter(|node| node.allocatable.get("memory") > 0) {
        let known = samples.entry(&node.entry.instance_type).or_insert(node);
        if node.allocatable.get("memory") < known.allocatable.get("memory") {
            *known = node;
        }
    }
    let (mut offers, mut unchecked) = (Vec::new(), BTreeSet::new());
    for (number, (group, demand)) in
        today.groups.iter().zip(&demand).enumerate().filter(|(_, (_, it))| it.pods > 0)
    {
        let zones = BTreeMap::from_iter(group.nodes.iter().map(|node| (node.zone, &**node)));
        let builder = Builder { today, group, number, demand, samples: &samples, commitments };
        let most_risk =
            spot_risk(group.nodes.iter().map(|node| node.entry)).filter(|_| !options.riskier_spot);
        let reserved = group.nodes.iter().filter(|node| node.is_reserved && !kept.contains(node.name));
        offers.extend(reserved.filter_map(|node| builder.reserved(node)));
        let requirements = Requirements::of(group);
        // A group that has such nodes has accepted them.
        let has = |is: fn(&Entry) -> bool| group.nodes.iter().any(|node| is(node.entry));
        let unwanted = [
            (is_burstable as fn(&Entry) -> bool, options.burstable),
            (has_accelerator, false),
            (is_metal, false),
        ];
        let unwanted = Vec::from_iter(
            unwanted.into_iter().filter(|(is, allowed)| !allowed && !has(*is)).map(|(is, _)| is),
        );
        for in_zone in zones.values() {
            let entries = catalogue.entries().filter(|entry| {
                builder.may_use(entry, in_zone.zone, catalogue, options)
                    && !unwanted.iter().any(|is| is(entry))
                    && most_risk.is_none_or(|most| risk(entry) <= most * (1.0 + 1e-9))
                    && requirements.allow(entry, builder.architecture(entry), in_zone, options)
            });
            let all = entries.filter_map(|entry| builder.offer(entry, in_zone));
            offers.extend(without_dominated(all.collect(), commitments));
        }
        unchecked.extend(requirements.unchecked());
    }
    share_counts(&mut offers);
    let all: u64 = offers.iter().map(|offer| offer.count).sum();
    let copies = |offer: &Offer<'_>| (offer.count * MAX_MACHINES.min(all)).div_ceil(all.max(1));
    let machines = offers.iter().flat_map(|offer| (0..copies(offer)).map(|_| &offer.machine)).zip(0..);
    let named = |(machine, number): (&Machine, u64)| {
        (Machine { id: MachineId::trusted(format!("new-{number}")), ..machine.clone() }, Facts::default())
    };
    (machines.map(named).collect(), unchecked)
}

/// The hourly probability that a CPU of these types' spot machines is interrupted. `None` without any, or if it is unknown.
pub(super) fn spot_risk<'e>(entries: impl Iterator<Item = &'e Entry>) -> Option<f64> {
    let spot = entries.filter(|entry| entry.capacity_type == CapacityType::Spot);
    let cpus = spot.map(|entry| (entry.resources.get("cpu") as f64, risk(entry)));
    let (all, lost) =
        cpus.fold((0.0, 0.0), |sum, (cpus, probability)| (sum.0 + cpus, sum.1 + cpus * probability));
    (lost > 0.0).then(|| lost / all)
}

/// The labels that the commitments ask about, as a provider would declare them for a type in the zone of a node.
pub(super) fn commitment_labels(commitments: &[Commitment], entry: &Entry, of_node: &Labels) -> Labels {
    let keys = commitments.iter().flat_map(|one| &one.requirements).map(|one| &*one.key);
    let value = |key: &str| match labels::scope(key) {
        Scope::Zone => of_node.get(key).cloned(),
        Scope::CapacityType => None,
        _ => type_label(entry, key).map(Into::into),
    };
    keys.filter_map(|key| Some((key.to_owned(), value(key)?))).collect()
}

fn is_burstable(entry: &Entry) -> bool {
    labels::is_burstable(&entry.instance_type)
}

fn has_accelerator(entry: &Entry) -> bool {
    type_label(entry, attributes::ACCELERATOR).is_some_and(|value| value == "true")
}

fn is_metal(entry: &Entry) -> bool {
    entry.instance_type.contains(".metal")
}

struct Builder<'a, 't> {
    today: &'a Today<'t>,
    group: &'a Group<'t>,
    number: usize,
    demand: &'a Demand,
    samples: &'a BTreeMap<&'t str, &'a Priced<'t>>,
    commitments: &'a [Commitment],
}

impl Builder<'_, '_> {
    fn architecture<'e>(&'e self, entry: &'e Entry) -> &'e str {
        let sample =
            self.samples.get(&*entry.instance_type).and_then(|node| labels::architecture(node.labels));
        let declared = labels::architecture(&entry.labels).or(sample);
        declared.unwrap_or_else(|| labels::architecture_of_name(&entry.instance_type))
    }

    fn may_use(&self, entry: &Entry, zone: &str, catalogue: &Catalogue, options: &Options) -> bool {
        let capacity_suits = match (self.group.capacity_type, entry.capacity_type) {
            (CapacityType::OnDemand, CapacityType::Spot) => options.spot,
            (CapacityType::Spot, CapacityType::OnDemand) => true,
            (own, other) => own == other,
        };
        let own = &self.group.labels;
        let architecture_suits = match (labels::architecture(own), self.architecture(entry)) {
            (Some(labels::AMD64), labels::ARM64) => options.arm64 && labels::system(own) == "linux",
            (own, other) => own == Some(other),
        };
        // A price for this zone overrides one for all zones, as it does for today's nodes.
        let priced =
            || catalogue.find_for(&entry.instance_type, Some(entry.capacity_type), zone, labels::system(own));
        capacity_suits
            && entry.is_in(zone)
            && architecture_suits
            && labels::system(&entry.labels) == labels::system(own)
            && priced().is_some_and(|priced| priced.zones.is_empty() == entry.zones.is_empty())
    }

    /// A reserved node as a machine that costs nothing more.
    fn reserved<'c>(&self, node: &Priced<'c>) -> Option<Offer<'c>> {
        let mut offer = self.offer(node.entry, node)?;
        let own = self
            .today
            .labels_of(node.labels, Scope::CapacityType)
            .into_iter()
            .map(|(key, value)| (key.into(), value.into()));
        let labels = offer.machine.labels.iter().map(|(key, value)| (key.clone(), value.clone())).chain(own);
        let labels = BTreeMap::<Arc<str>, Arc<str>>::from_iter(labels);
        offer.machine =
            Machine { capacity_type: CapacityType::Reserved, price: NanoDollars::default(), ..offer.machine }
                .with_labels(labels.into_iter().collect());
        Some(Offer { count: 1, ..offer })
    }

    /// `None` if the per-node pods alone fill it.
    fn offer<'c>(&self, entry: &'c Entry, in_zone: &Priced<'_>) -> Option<Offer<'c>> {
        let own = self.group.nodes.iter().map(|node| &**node).find(|node| {
            node.entry.instance_type == entry.instance_type && node.allocatable.get("memory") > 0
        });
        let sample = own.or(self.samples.get(&*entry.instance_type).copied());
        let allocatable = sample.map_or_else(|| self.estimate(entry), |node| node.allocatable.clone());
        let mut size = allocatable.saturating_sub(&self.group.overhead());
        if allocatable.get(PODS) == 0 {
            size = size.add(&amount(PODS, DEFAULT_PODS - self.group.overhead().get(PODS)));
        }
        if allocatable
            .iter()
            .any(|(name, _)| [PODS, "cpu", "memory"].contains(&name.as_str()) && size.get(name.as_str()) == 0)
        {
            return None;
        }
        let mut all: Labels = self.today.labels_of(&entry.labels, Scope::InstanceType);
        all.extend(self.group.labels.clone());
        all.extend(self.today.labels_of(in_zone.labels, Scope::Zone));
        all.extend(
            sample.into_iter().flat_map(|node| self.today.labels_of(node.labels, Scope::InstanceType)),
        );
        if entry.capacity_type == self.group.capacity_type {
            all.extend(
                self.group
                    .nodes
                    .iter()
                    .filter(|node| !node.is_reserved)
                    .flat_map(|node| self.today.labels_of(node.labels, Scope::CapacityType)),
            );
        }
        for key in [labels::ARCH, labels::ARCH_BETA] {
            all.entry(key.to_owned()).and_modify(|value| self.architecture(entry).clone_into(value));
        }
        all.extend(commitment_labels(self.commitments, entry, in_zone.labels));
        all.insert(GROUP.to_owned(), self.number.to_string());
        // Twice what the requests add up to allows for poor packing, and today's number for pods that avoid each other.
        let pods = amount(PODS, i64::try_from(self.demand.pods).unwrap_or(i64::MAX));
        let wanted = self.demand.requests.add(&pods);
        let needed =
            size.iter().map(|(name, each)| (wanted.get(name.as_str()) / each + 1).unsigned_abs()).max()?;
        let machine = Machine {
            // Pods select the spelling that their nodes have.
            instance_type: sample
                .and_then(|node| labels::instance_type(node.labels))
                .unwrap_or(&entry.instance_type)
                .into(),
            zone: in_zone.zone.into(),
            capacity_type: entry.capacity_type,
            price: entry.price,
            interruption_probability: entry.interruption_probability,
            resources: size,
            ..Machine::new(MachineId::trusted("new"), MachineState::Speculative)
        }
        .with_labels(all.iter().map(|(key, value)| (key.as_str().into(), value.as_str().into())).collect());
        let count =
            needed.saturating_mul(2).saturating_add(self.group.nodes.len() as u64).min(self.demand.pods + 1);
        Some(Offer { entry, machine, count, is_known: sample.is_some() })
    }

    /// The allocatable resources of a type that no node has, from the node that is closest in memory.
    fn estimate(&self, entry: &Entry) -> Resources {
        let size = &entry.resources;
        let distance = |node: &&&Priced<'_>| node.entry.resources.get("memory").abs_diff(size.get("memory"));
        let Some(closest) =
            self.samples.values().min_by_key(distance).filter(|_| entry.allocatable.is_empty())
        else {
            return if entry.allocatable.is_empty() { size.clone() } else { entry.allocatable.clone() };
        };
        let (known, allocatable) = (&closest.entry.resources, closest.allocatable);
        let scaled = |amount: i64, name: &str| {
            let product =
                i128::from(amount) * i128::from(size.get(name)) / i128::from(known.get(name).max(1));
            i64::try_from(product).unwrap_or(i64::MAX)
        };
        let pods = allocatable.get(PODS);
        // A larger machine reserves the same share. A smaller one reserves as much for the kubelet, and the same share
        // of the rest, which is mostly the memory that the hypervisor and the kernel keep.
        let reserved =
            [("cpu", i64::MAX), ("memory", kubelet_memory(pods.max(DEFAULT_PODS)))].map(|(name, most)| {
                let reserved = known.get(name) - allocatable.get(name);
                let fixed = reserved.min(most);
                let smaller = fixed.saturating_add(scaled(reserved - fixed, name));
                (ResourceName::new(name), smaller.max(scaled(reserved, name)))
            });
        // A limit below the default depends on the machine's size, as on EKS.
        let pods = if pods < DEFAULT_PODS { pods.min(scaled(pods, "cpu")) } else { DEFAULT_PODS };
        let inherited = [(PODS, pods), ("ephemeral-storage", allocatable.get("ephemeral-storage"))];
        let inherited = inherited.into_iter().filter(|(name, _)| size.get(name) == 0);
        let inherited =
            Resources::from_amounts(inherited.map(|(name, amount)| (ResourceName::new(name), amount)));
        size.saturating_sub(&Resources::from_amounts(reserved)).add(&inherited)
    }
}

/// The bytes that a kubelet for this many pods reserves on EKS, with its eviction threshold.
fn kubelet_memory(pods: i64) -> i64 {
    pods.saturating_mul(11).saturating_add(255 + 100).saturating_mul(MIB)
}

fn amount(name: &str, amount: i64) -> Resources {
    Resources::from_amounts([(ResourceName::new(name), amount)])
}

/// Drops each new type for which an unlimited one is as large, as cheap and has the same labels and commitments. A catalogue of
/// a whole cloud shrinks to a few dozen types.
fn without_dominated<'a>(mut offers: Vec<Offer<'a>>, commitments: &[Commitment]) -> Vec<Offer<'a>> {
    offers.sort_by_key(|offer| offer.machine.price);
    let devices =
        |machine: &Machine| machine.resources.iter().filter(|(name, _)| is_extended(name.as_str())).count();
    let mut kept: Vec<Offer<'_>> = Vec::new();
    for offer in offers {
        let own = &offer.machine;
        let dominates = |Offer { entry, machine, .. }: &Offer<'_>| {
            entry.count.is_none()
                && machine.resources.covers(&own.resources)
                && (machine.capacity_type, &machine.labels, devices(machine))
                    == (own.capacity_type, &own.labels, devices(own))
                && commitments.iter().all(|one| one.applies_to(machine) == one.applies_to(own))
        };
        if offer.is_known || !kept.iter().any(dominates) {
            kept.push(offer);
        }
    }
    kept
}

/// Divides the machines of an entry with a `count` evenly among its groups and zones.
fn share_counts(offers: &mut [Offer<'_>]) {
    let mut sharing: BTreeMap<*const Entry, Vec<&mut Offer<'_>>> = BTreeMap::new();
    for offer in offers.iter_mut().filter(|offer| offer.entry.count.is_some()) {
        sharing.entry(ptr::from_ref(offer.entry)).or_default().push(offer);
    }
    for mut offers in sharing.into_values() {
        offers.sort_by_key(|offer| offer.count);
        let mut left = offers.first().and_then(|offer| offer.entry.count).unwrap_or(0);
        for (others, offer) in (1..=offers.len() as u64).rev().zip(offers) {
            offer.count = offer.count.min(left.div_ceil(others));
            left -= offer.count;
        }
    }
}
