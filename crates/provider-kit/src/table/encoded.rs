//! Machines kept in their protobuf encoding. Most are only stored and sent, so only the fields that the state machine
//! needs are decoded.

use std::sync::Arc;

use bigfleet_proto::v1alpha1 as pb;
use bytes::Bytes;
use prost::Message as _;
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};

/// The protobuf encoding of a machine, known to be valid. Clones share the bytes.
#[derive(Debug, Clone, PartialEq)]
pub struct Encoded {
    bytes: Bytes,
    pub(super) facts: Facts,
}

/// Which of a machine's optional fields are set. `noted` refers to `shard_metadata`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Facts {
    pub(super) host: bool,
    pub(super) bound: bool,
    pub(super) noted: bool,
    pub(super) error: bool,
}

impl Facts {
    pub(super) fn of(machine: &pb::Machine) -> Self {
        Self {
            host: machine.host.is_some(),
            bound: !machine.cluster.is_empty(),
            noted: !machine.shard_metadata.is_empty(),
            error: !machine.last_error.is_empty(),
        }
    }
}

impl Encoded {
    /// Encodes a machine.
    #[must_use]
    pub fn of(machine: &pb::Machine) -> Self {
        Self { bytes: machine.encode_to_vec().into(), facts: Facts::of(machine) }
    }

    /// Validates encoded bytes without fully decoding them. Also returns the machine's id and state number.
    ///
    /// # Errors
    /// The bytes are not a valid `Machine` message.
    pub(super) fn checked(bytes: Bytes) -> Result<(Self, String, i32), &'static str> {
        let (mut id, mut state, mut facts) = (String::new(), 0, Facts::default());
        let mut rest = &bytes[..];
        while let Some((number, value)) = field(&mut rest)? {
            match (number, value) {
                (1, Value::Bytes(part)) => text(part)?.clone_into(&mut id),
                // Protobuf truncates an enum's varint to its low 32 bits.
                (2, Value::Number(low)) => state = i32::from_le_bytes([low[0], low[1], low[2], low[3]]),
                (3, Value::Bytes(part)) => {
                    pairs(part)?;
                    facts.host = true;
                }
                (4 | 5 | 102 | 103 | 107, Value::Bytes(part)) => drop(text(part)?),
                (6 | 100 | 101 | 105 | 106, Value::Number(_)) | (7 | 8, Value::Wide) => {}
                (9 | 13, Value::Bytes(part)) => amounts(part)?,
                (10, Value::Bytes(part)) => pairs(part)?,
                (12, Value::Bytes(part)) => facts.error = !text(part)?.is_empty(),
                (14, Value::Bytes(part)) => facts.bound = !text(part)?.is_empty(),
                (15, Value::Bytes(part)) => {
                    pairs(part)?;
                    facts.noted = true;
                }
                (104, Value::Bytes(part)) => drop(pb::MachineTaint::decode(part).map_err(|_| BROKEN)?),
                (1..=10 | 12..=15 | 100..=107, _) => return Err("a field has the wrong protobuf wire type"),
                _ => {}
            }
        }
        Ok((Self { bytes, facts }, id, state))
    }

    /// Decodes the machine.
    #[must_use]
    pub fn decode(&self) -> pb::Machine {
        // Cannot fail, because the bytes were validated on construction.
        pb::Machine::decode(&self.bytes[..]).unwrap_or_default()
    }

    /// Decodes only the node class, instance type, zone and capacity type.
    pub(crate) fn offering(&self) -> (String, String, String, i32) {
        let Offering { node_class, instance_type, zone, capacity_type } =
            Offering::decode(&self.bytes[..]).unwrap_or_default();
        (node_class, instance_type, zone, capacity_type)
    }

    /// Whether the machine is `slot` with an id and a state. May be false for an equal one that another program encoded.
    pub(crate) fn is_copy_of(&self, slot: &Self) -> bool {
        let mut rest = &self.bytes[..];
        matches!((field(&mut rest), field(&mut rest)), (Ok(Some((1, _))), Ok(Some((2, _)))))
            && rest == slot.bytes
    }

    /// Decodes the machine into an `Arc`.
    pub(super) fn shared(&self) -> Arc<pb::Machine> {
        Arc::new(self.decode())
    }

    /// The encoded bytes.
    #[must_use]
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }
}

/// Some fields of a `Machine`. Its labels and resources, which take most of the time to decode, are skipped.
#[derive(prost::Message)]
struct Offering {
    #[prost(string, tag = "4")]
    instance_type: String,
    #[prost(string, tag = "5")]
    zone: String,
    #[prost(int32, tag = "6")]
    capacity_type: i32,
    #[prost(string, tag = "103")]
    node_class: String,
}

/// A field's value, by protobuf wire type.
enum Value<'a> {
    /// A varint, as little-endian bytes.
    Number([u8; 8]),
    Bytes(&'a [u8]),
    /// A fixed 64-bit value.
    Wide,
    Other,
}

const BROKEN: &str = "it is not a valid Machine message";

fn field<'a>(rest: &mut &'a [u8]) -> Result<Option<(u32, Value<'a>)>, &'static str> {
    if rest.is_empty() {
        return Ok(None);
    }
    let (number, wire) = decode_key(rest).map_err(|_| BROKEN)?;
    let value = match wire {
        WireType::Varint => Value::Number(decode_varint(rest).map_err(|_| BROKEN)?.to_le_bytes()),
        WireType::LengthDelimited => {
            let length = decode_varint(rest).map_err(|_| BROKEN)?;
            let length = usize::try_from(length).map_err(|_| BROKEN)?;
            let (part, after) = rest.split_at_checked(length).ok_or(BROKEN)?;
            *rest = after;
            Value::Bytes(part)
        }
        other => {
            skip_field(other, number, rest, DecodeContext::default()).map_err(|_| BROKEN)?;
            if other == WireType::SixtyFourBit { Value::Wide } else { Value::Other }
        }
    };
    Ok(Some((number, value)))
}

fn text(part: &[u8]) -> Result<&str, &'static str> {
    std::str::from_utf8(part).map_err(|_| "a string field is not valid UTF-8")
}

/// Validates a message with string fields 1 and 2: a host or a map entry.
fn pairs(mut part: &[u8]) -> Result<(), &'static str> {
    while let Some((number, value)) = field(&mut part)? {
        match (number, value) {
            (1 | 2, Value::Bytes(part)) => drop(text(part)?),
            (1 | 2, _) => return Err("a field has the wrong protobuf wire type"),
            _ => {}
        }
    }
    Ok(())
}

/// Validates a `Resources` message, which holds one map of strings.
fn amounts(mut part: &[u8]) -> Result<(), &'static str> {
    while let Some((number, value)) = field(&mut part)? {
        match (number, value) {
            (1, Value::Bytes(entry)) => pairs(entry)?,
            (1, _) => return Err("a field has the wrong protobuf wire type"),
            _ => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn full() -> pb::Machine {
        let map = |key: &str| {
            BTreeMap::from([(key.to_owned(), "1".to_owned()), ("x".to_owned(), "\u{e4}".to_owned())])
        };
        pb::Machine {
            id: "m-1".into(),
            state: 5,
            host: Some(pb::HostRef { provider: "p".into(), r#ref: "r".into() }),
            instance_type: "t".into(),
            zone: "z".into(),
            capacity_type: 3,
            price_per_hour: 0.25,
            interruption_probability: 0.5,
            resources: Some(pb::Resources { resources: map("cpu") }),
            labels: map("label"),
            last_error: "e".into(),
            allocatable: Some(pb::Resources { resources: map("memory") }),
            cluster: "c".into(),
            shard_metadata: map("note"),
            single_use: true,
            refused: true,
            only_cluster: "c".into(),
            node_class: "n".into(),
            taints: vec![pb::MachineTaint { key: "k".into(), value: "v".into(), effect: "NoExecute".into() }],
            outdated: true,
            host_notice: 2,
            last_cluster: "l".into(),
        }
    }

    #[test]
    fn validation_extracts_the_encoded_fields() {
        for machine in [full(), pb::Machine::default(), pb::Machine { state: -3, ..pb::Machine::default() }] {
            let encoded = Encoded::of(&machine);
            let (checked, id, state) = Encoded::checked(encoded.bytes().clone()).unwrap();
            assert_eq!((&checked, id, state), (&encoded, machine.id.clone(), machine.state));
            assert_eq!(checked.decode(), machine);
        }
        // An empty host message still counts as a host.
        let machine = pb::Machine { host: Some(pb::HostRef::default()), ..pb::Machine::default() };
        let (checked, ..) = Encoded::checked(Encoded::of(&machine).bytes().clone()).unwrap();
        assert_eq!(checked.facts, Facts::of(&machine));
    }

    #[test]
    fn the_offering_is_read_without_the_other_fields() {
        assert_eq!(Encoded::of(&full()).offering(), ("n".into(), "t".into(), "z".into(), 3));
    }

    #[test]
    fn a_copy_of_a_slot_differs_only_in_its_id_and_state() {
        let slot = Encoded::of(&pb::Machine { id: String::new(), state: 0, ..full() });
        assert!(Encoded::of(&full()).is_copy_of(&slot));
        for other in [
            pb::Machine { host: None, ..full() },
            pb::Machine { price_per_hour: 0.26, ..full() },
            pb::Machine { last_cluster: String::new(), ..full() },
        ] {
            assert!(!Encoded::of(&other).is_copy_of(&slot), "{other:?}");
        }
    }

    /// Validation accepts nothing that the decoder rejects.
    #[test]
    fn what_passes_the_check_can_be_decoded() {
        let bytes = full().encode_to_vec();
        let mut passed = 0;
        for at in 0..bytes.len() {
            for flip in 1..=255_u8 {
                let mut changed = bytes.clone();
                changed[at] ^= flip;
                let decoded = pb::Machine::decode(&changed[..]);
                if let Ok((checked, id, state)) = Encoded::checked(changed.into()) {
                    passed += 1;
                    let machine = decoded.unwrap();
                    assert_eq!((checked.facts, id, state), (Facts::of(&machine), machine.id, machine.state));
                }
            }
            if let Ok((checked, ..)) = Encoded::checked(bytes[..at].to_vec().into()) {
                assert_eq!(checked.decode(), pb::Machine::decode(&bytes[..at]).unwrap());
            }
        }
        assert!(passed > 1000, "{passed}");
    }
}
