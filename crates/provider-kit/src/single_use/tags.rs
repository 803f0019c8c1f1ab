//! The tags of a host, from which its machine can be rebuilt.
//!
//! A launch has at most 29 tags. Their keys start with `bigfleet-`, and are valid as EC2 tags and as Kubernetes
//! annotations. No value that the kit makes exceeds 256 bytes, and none is secret.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bigfleet_proto::v1alpha1 as pb;
use bigfleet_proto::validate::machine::{IDENTITY_KEY, OWNER_KEY};
use bigfleet_types::keys;
use prost::Message as _;

use super::NodeClass;
use crate::backend::Operation;

/// Tag values by key.
pub type Tags = BTreeMap<String, String>;

/// The provider's name, by which it finds its hosts.
pub const PROVIDER: &str = "bigfleet-provider";
/// The machine's id.
pub const MACHINE: &str = "bigfleet-machine";
/// The cluster that the host joins.
pub const CLUSTER: &str = "bigfleet-cluster";
/// The id of the Configure that launched the host.
pub const OPERATION: &str = "bigfleet-operation";
/// The node class's revision at the launch.
pub const REVISION: &str = "bigfleet-revision";
/// The identity of the cluster, if the shard sent one. The record has it too, but may be cut or damaged.
const IDENTITY: &str = "bigfleet-cluster-identity";
const MOST_VALUE_BYTES: usize = 256;
/// The time of the launch, in Unix seconds.
const LAUNCHED: &str = "bigfleet-launched";
/// The prefix of the numbered parts of the machine's record, in protobuf and Base64.
const RECORD: &str = "bigfleet-record-";
/// 256 characters of Base64.
const PART_BYTES: usize = 192;
const MOST_PARTS: usize = 23;

pub(crate) fn of_launch(provider: &str, operation: Operation<'_>, revision: &str) -> Tags {
    encode(provider, operation.machine, operation.operation_id, revision, now().as_secs())
}

/// The tags under which the kit adopts a host that this provider did not launch. `class` needs an `only_cluster`, and
/// the host as its only offering. `id` must never be used for another host, and `launched` is in Unix seconds.
///
/// # Errors
/// The node class is invalid, or does not describe one host.
pub fn of_existing(provider: &str, class: &NodeClass, id: &str, launched: u64) -> Result<Tags, String> {
    if class.only_cluster.is_empty() {
        return Err(format!("node class {}: give it a cluster and exactly one offering", class.name));
    }
    let machine = pb::Machine {
        id: format!("{}-{}", class.name, &keys::machine_hash(id)[..12]),
        cluster: class.only_cluster.clone(),
        ..only_slot(class)?
    };
    // The suffix keeps it apart from the ids that the kit issues, which end in a number.
    Ok(encode(provider, &machine, &format!("{id}-existing"), &class.revision, launched))
}

/// The tags of a launch for which the platform has chosen another offering, which `class` has as its only one. The host must
/// be listed with them before it is Ready, and its machine then has that offering.
///
/// # Errors
/// The node class is invalid, or does not describe one host.
pub fn with_offering(tags: &Tags, class: &NodeClass) -> Result<Tags, String> {
    let (mut machine, tag) = (machine(tags), |key| tags.get(key).map_or("", String::as_str));
    take_offering(&mut machine, only_slot(class)?);
    Ok(encode(
        tag(PROVIDER),
        &machine,
        tag(OPERATION),
        tag(REVISION),
        tag(LAUNCHED).parse().unwrap_or_default(),
    ))
}

fn only_slot(class: &NodeClass) -> Result<pb::Machine, String> {
    let [slot] = class
        .slots()?
        .try_into()
        .map_err(|_| format!("node class {}: give it exactly one offering", class.name))?;
    Ok(slot)
}

/// Gives a machine the type, zone, price and size of another.
pub(crate) fn take_offering(machine: &mut pb::Machine, other: pb::Machine) {
    let pb::Machine {
        instance_type,
        zone,
        capacity_type,
        price_per_hour,
        interruption_probability,
        resources,
        allocatable,
        labels,
        ..
    } = other;
    *machine = pb::Machine {
        instance_type,
        zone,
        capacity_type,
        price_per_hour,
        interruption_probability,
        resources,
        allocatable,
        labels,
        ..std::mem::take(machine)
    };
}

fn encode(provider: &str, machine: &pb::Machine, operation: &str, revision: &str, launched: u64) -> Tags {
    let mut machine = pb::Machine { host: None, ..machine.clone() };
    let named = [
        (PROVIDER, provider.to_owned()),
        (MACHINE, std::mem::take(&mut machine.id)),
        (CLUSTER, std::mem::take(&mut machine.cluster)),
        (OPERATION, operation.to_owned()),
        (REVISION, revision.to_owned()),
        (LAUNCHED, launched.to_string()),
    ];
    let identity =
        identity(&machine).filter(|it| it.len() <= MOST_VALUE_BYTES).map(|it| (IDENTITY, it.clone()));
    let most_parts = MOST_PARTS - usize::from(identity.is_some());
    // The labels go first, because the Node has them too.
    let too_long = |machine: &pb::Machine| machine.encoded_len() > PART_BYTES * most_parts;
    if too_long(&machine) {
        machine.labels.clear();
    }
    if too_long(&machine) {
        machine.shard_metadata.retain(|key, _| key == OWNER_KEY);
    }
    if too_long(&machine) {
        machine.shard_metadata.clear();
    }
    let record = machine.encode_to_vec();
    let parts = record.chunks(PART_BYTES).take(most_parts).enumerate();
    let parts = parts.map(|(n, part)| (format!("{RECORD}{n}"), STANDARD.encode(part)));
    named.into_iter().chain(identity).map(|(key, value)| (key.to_owned(), value)).chain(parts).collect()
}

/// What distinguishes the machine's cluster from another with the same id.
pub(crate) fn identity(machine: &pb::Machine) -> Option<&String> {
    machine.shard_metadata.get(IDENTITY_KEY)
}

/// The time since the launch; `None` if the tag is damaged.
pub(crate) fn age(tags: &Tags) -> Option<Duration> {
    Some(now().saturating_sub(Duration::from_secs(tags.get(LAUNCHED)?.parse().ok()?)))
}

/// Whether a host with this [`super::Host::deadline`] should be replaced now.
pub(crate) fn is_expiring(tags: &Tags, deadline: u64) -> bool {
    let left = Duration::from_secs(deadline).saturating_sub(now());
    let lifetime = left.saturating_add(age(tags).unwrap_or_default());
    let notice = (lifetime / 10).clamp(Duration::from_mins(2), Duration::from_hours(24));
    // Otherwise the successor of a short-lived host would be due on arrival.
    left <= notice.min(lifetime / 2)
}

fn now() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// Rebuilds the machine of a launch. A damaged record gives a machine without a size, which can still be released.
pub(crate) fn machine(tags: &Tags) -> pb::Machine {
    let text: String = (0..MOST_PARTS).map_while(|n| tags.get(&format!("{RECORD}{n}")).cloned()).collect();
    let record = STANDARD.decode(text).ok().and_then(|bytes| pb::Machine::decode(&bytes[..]).ok());
    // `single_use` follows the size in the encoding, so a record that was cut before the size lacks it.
    let mut record = record.filter(|machine| machine.single_use).unwrap_or_else(|| pb::Machine {
        instance_type: "unknown".to_owned(),
        capacity_type: pb::CapacityType::OnDemand.into(),
        single_use: true,
        ..pb::Machine::default()
    });
    if let Some(identity) = tags.get(IDENTITY) {
        record.shard_metadata.insert(IDENTITY_KEY.to_owned(), identity.clone());
    }
    let tag = |key| tags.get(key).cloned().unwrap_or_default();
    pb::Machine { id: tag(MACHINE), cluster: tag(CLUSTER), ..record }
}
