//! What a shard tells operators about machines and decisions. `what-if` sends the same messages without a shard.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_engine::fleet_policy::{HostPrice, Restraint};
use bigfleet_engine::{Packing, Placed, UnitPacking, Unserved};
use bigfleet_proto::v1alpha1::unit_verdict::Reason;
use bigfleet_proto::v1alpha1::{
    CoveredMachine, LabelValues, MachineComing, NodeStateUpdate, NoteKind, PriceAdjustments, PriceList,
    PricedOffering, RowVerdict, UnitVerdict,
};
use bigfleet_proto::validate::session::{MAX_CATALOGUE_OFFERINGS, MAX_OFFERINGS};
use bigfleet_types::{ClusterId, Machine, MachineId, MachineState, NanoDollars, keys, pool};

use crate::convert::count;

/// The most values that an answer lists for one label.
const MAX_VALUES: usize = 1024;

/// The verdict on a row's pods, without a note. `machine` looks up the machines that are coming.
pub fn row_verdict<'a>(packing: &Packing, machine: impl Fn(&MachineId) -> Option<&'a Machine>) -> RowVerdict {
    let coming = |placed: &Placed| {
        let machine = machine(&placed.machine);
        MachineComing {
            machine_id: placed.machine.to_string(),
            pods: count(placed.pods),
            instance_type: machine.map(|machine| machine.instance_type.to_string()).unwrap_or_default(),
            zone: machine.map(|machine| machine.zone.to_string()).unwrap_or_default(),
            preempted: placed.preempted,
        }
    };
    let unit = |packing: &UnitPacking| UnitVerdict {
        unit: Some((&packing.unit).into()),
        unserved: count(packing.unserved),
        reason: reason(packing.reason).0.into(),
        machines: packing.machines.iter().map(coming).collect(),
        largest: packing.largest.to_strings(),
    };
    RowVerdict {
        profile_fingerprint: packing.key.fingerprint.to_string(),
        group: packing.key.group.as_str().to_owned(),
        units: packing.units.iter().map(unit).collect(),
        ..RowVerdict::default()
    }
}

/// What a note that states this rule is about.
#[must_use]
pub fn note_kind(restraint: &Restraint) -> NoteKind {
    match restraint {
        Restraint::ClusterLimit { .. } => NoteKind::ClusterLimit,
        Restraint::FleetLimit { .. } => NoteKind::FleetLimit,
        Restraint::PoolLimit { .. } => NoteKind::PoolLimit,
        Restraint::Provider(_) | Restraint::Uncounted => NoteKind::Other,
        _ => NoteKind::PolicyRule,
    }
}

/// The reason on the wire, and its position in [`crate::metrics::UNSERVED_REASONS`].
pub(crate) fn reason(unserved: Option<Unserved>) -> (Reason, usize) {
    match unserved {
        Some(Unserved::NoMatchingMachine) => (Reason::NoMatchingMachine, 0),
        Some(Unserved::TooLarge) => (Reason::TooLarge, 1),
        Some(Unserved::NoDomain) => (Reason::NoDomain, 3),
        // Only replacement rows have a cost limit, and those are not counted.
        Some(Unserved::TooExpensive) => (Reason::TooExpensive, 2),
        Some(_) => (Reason::OutOfCapacity, 2),
        None => (Reason::Unspecified, 2),
    }
}

/// The answer about one label, from its sorted and distinct values in the fleet.
pub fn label_values<'a>(key: &str, values: impl IntoIterator<Item = &'a str>) -> LabelValues {
    LabelValues {
        key: key.to_owned(),
        values: values.into_iter().take(MAX_VALUES).map(str::to_owned).collect(),
    }
}

/// The labels of the machine's node. They include every attribute that requirements match, or the scheduler
/// would reject a node that was acquired for the pod. The kubelet sets the hostname.
#[must_use]
pub fn node_labels(machine: &Machine) -> BTreeMap<String, String> {
    let mut labels: BTreeMap<String, String> =
        machine.all_labels().into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    labels.retain(|key, _| ![keys::REFUSED, keys::ONLY_CLUSTER].contains(&key.as_str()));
    for &key in keys::OF_FIELDS {
        if let Some(value) = machine.attribute(key) {
            labels.insert(key.to_owned(), value.to_owned());
        }
    }
    let group = machine.attribution.group.as_deref().unwrap_or_default();
    if let Some(name) = pool::name(group) {
        labels.extend(machine.hardware().labels(|key| machine.attribute(key)));
        let chosen = pool::labels(group).chain([(keys::POOL, name)]);
        labels.extend(chosen.map(|(key, value)| (key.to_owned(), value.to_owned())));
    }
    labels
}

/// The cheapest of each kind among some machines, each given with its price and whether it is available. With `keys` the
/// list is a catalogue.
pub fn price_list<'a>(
    machines: impl Iterator<Item = (&'a Machine, NanoDollars, bool)>,
    keys: &[Arc<str>],
) -> PriceList {
    let (mut kinds, is_catalogue) = (BTreeMap::new(), !keys.is_empty());
    for (machine, price, is_available) in machines.filter(|(.., is_available)| *is_available || is_catalogue)
    {
        let values = Vec::from_iter(keys.iter().map(|key| machine.described(key).unwrap_or_default()));
        let (best, sample, zones) = kinds
            .entry((&machine.instance_type, machine.capacity_type, machine.provider(), values))
            .or_insert(((!is_available, price), machine, BTreeSet::new()));
        if (!is_available, price) < *best {
            (*best, *sample) = ((!is_available, price), machine);
        }
        zones.extend(is_catalogue.then_some(&machine.zone));
    }
    let mut kinds = Vec::from_iter(kinds);
    kinds.sort_by_key(|(_, ((_, price), ..))| *price);
    kinds.truncate(if is_catalogue { MAX_CATALOGUE_OFFERINGS } else { MAX_OFFERINGS });
    let offerings =
        kinds.into_iter().map(|((.., values), ((unavailable, price), machine, zones))| PricedOffering {
            instance_type: machine.instance_type.to_string(),
            capacity_type: machine.capacity_type.label().unwrap_or_default().to_owned(),
            resources: machine.resources.to_strings(),
            price_per_hour: price.dollars(),
            interruption_probability: machine.interruption_probability.value(),
            label_values: values.into_iter().map(Cow::into_owned).collect(),
            zones: zones.into_iter().map(ToString::to_string).collect(),
            unavailable,
        });
    PriceList { offerings: offerings.collect(), label_keys: keys.iter().map(ToString::to_string).collect() }
}

/// The adjustments for a cluster's own machines and nodes.
pub(crate) fn price_adjustments(node_cost: NanoDollars, hosts: &[HostPrice]) -> PriceAdjustments {
    let machine = |host: &HostPrice| CoveredMachine {
        machine_id: host.machine.to_string(),
        marginal: host.marginal,
        // Every purchase changes each host's share a little, which is not worth a message to every cluster.
        billed: (100.0 * host.billed.nano() as f64 / host.list.nano().max(1) as f64).round() / 100.0,
        reservation_per_hour: if host.list.nano() == 0 { host.billed.dollars() } else { 0.0 },
    };
    let machines = hosts.iter().map(machine).collect();
    PriceAdjustments { node_cost_per_hour: node_cost.dollars(), machines, ..PriceAdjustments::default() }
}

/// The coalescing key of a machine's state updates.
pub(crate) fn node_key(id: &MachineId) -> String {
    format!("node:{id}")
}

/// Tells a cluster's operator that a machine is in `state`.
#[must_use]
pub fn node_update(cluster: &ClusterId, machine: &Machine, state: MachineState) -> NodeStateUpdate {
    let failed = state == MachineState::Failed;
    NodeStateUpdate {
        supersedes_key: node_key(&machine.id),
        machine_id: machine.id.to_string(),
        cluster_id: cluster.to_string(),
        state: i32::from(state.number()),
        provider_id: machine.host.as_ref().map(|host| host.reference.to_string()).unwrap_or_default(),
        last_error: if failed { machine.last_error.to_string() } else { String::new() },
        labels: node_labels(machine),
        resources: Some(machine.capacity().into()),
        price_per_hour: machine.price.dollars(),
        interruption_probability: machine.interruption_probability.value(),
        ..NodeStateUpdate::default()
    }
}
