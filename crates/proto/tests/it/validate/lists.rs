//! Checks that in-place parsing of Lists agrees with the generated decoder and per-record validation on any
//! input.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bigfleet_proto::v1alpha1::{HostRef, Machine, MachineList, Resources};
use bigfleet_proto::validate::Unreadable;
use bigfleet_proto::validate::machine::OwnIds;
use bigfleet_proto::validate::machine::{Difference, Known, Listing, Record, Violation, record};
use bigfleet_types::MachineId;
use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use prost::Message as _;

use super::arbitrary::{damaged, machine, text};
use super::map;

/// The reference implementation: decodes a List with the generated decoder and validates each record.
fn slowly(bytes: &[u8]) -> Result<Listing, String> {
    let message = MachineList::decode(bytes).map_err(|error| error.to_string())?;
    let (mut last, mut violations) = (HashMap::new(), Vec::new());
    for (i, machine) in message.machines.iter().enumerate() {
        if last.insert(&machine.id, i).is_some() && !machine.id.is_empty() {
            violations.push(Violation::DuplicateId);
        }
    }
    let at = |(i, machine): (usize, &Machine)| {
        let mut passed = record(machine, &OwnIds::default());
        if let Err(refused) = &mut passed.machine {
            refused.error.field = format!("machines[{i}].{}", refused.error.field);
        }
        passed
    };
    let is_last =
        |(i, machine): &(usize, &Machine)| machine.id.is_empty() || last.get(&machine.id) == Some(i);
    let changed = message.machines.iter().enumerate().filter(is_last).map(at).collect();
    let mut removed = Vec::new();
    for id in &message.removed_ids {
        match MachineId::parse(id) {
            Ok(id) => removed.push(id),
            Err(_) => violations.push(Violation::BadRemovedId),
        }
    }
    let revision = (!message.revision.is_empty()).then(|| message.revision.clone());
    let records = Difference { whole: true, changed, gone: Vec::new(), violations };
    Ok(Listing { records, revision, removed })
}

/// Sorts the List's own violations, whose order does not matter.
fn sorted(listing: Result<Listing, Unreadable>) -> Result<Listing, String> {
    listing.map_err(|error| error.to_string()).map(|mut listing| {
        listing.records.violations.sort();
        listing
    })
}

/// Reads bytes as the first List.
fn first(bytes: &[u8]) -> Result<Listing, String> {
    sorted(Known::default().read(bytes, &OwnIds::default()))
}

/// The state of a consumer that receives only differences.
#[derive(Default)]
struct Told(BTreeMap<MachineId, Record>);

impl Told {
    fn hear(&mut self, difference: Difference<Record>) {
        if difference.whole {
            self.0.clear();
        }
        for id in difference.gone {
            assert!(self.0.remove(&id).is_some(), "{id} is gone, but never was there");
        }
        for record in difference.changed {
            if let Some(id) = record.id.clone() {
                self.0.insert(id, record);
            }
        }
    }
}

fn lists() -> impl Strategy<Value = MachineList> {
    (vec(machine(), 0..6), vec(text(), 0..3)).prop_map(|(machines, removed_ids)| MachineList {
        machines,
        removed_ids,
        revision: Bytes::from_static(b"r"),
        releases_failed: false,
        wipes_disks: false,
        unavailable: Vec::new(),
    })
}

#[test]
fn an_identical_duplicate_record_is_reported_at_its_last_position() {
    let machine = |id: &str| Machine { id: id.to_owned(), ..Machine::default() };
    let list = MachineList { machines: ["a", "b", "a"].map(machine).into(), ..MachineList::default() };
    let bytes = list.encode_to_vec();
    let listing = first(&bytes).unwrap();
    let ids: Vec<_> =
        listing.records.changed.iter().map(|record| record.id.as_ref().unwrap().as_str()).collect();
    assert_eq!(ids, ["b", "a"]);
    assert!(listing.records.violations.contains(&Violation::DuplicateId));
    assert_eq!(Ok(listing), slowly(&bytes).and_then(|listing| sorted(Ok(listing))));
}

proptest! {
    #[test]
    fn lists_read_in_place_say_what_the_generated_decoder_says(
        list in lists(),
        changes in vec((any::<prop::sample::Index>(), any::<u8>()), 0..4),
        cut in any::<prop::sample::Index>(),
    ) {
        let mut bytes = list.encode_to_vec();
        let clean = sorted(Ok(slowly(&bytes).unwrap()));
        prop_assert_eq!(first(&bytes), clean);
        for (index, byte) in changes {
            let at = index.index(bytes.len());
            bytes[at] = byte;
            let slow = slowly(&bytes).and_then(|listing| sorted(Ok(listing)));
            prop_assert_eq!(first(&bytes), slow);
        }
        bytes.truncate(cut.index(bytes.len() + 1));
        prop_assert_eq!(first(&bytes), slowly(&bytes).and_then(|listing| sorted(Ok(listing))));
    }

    #[test]
    fn damaged_real_lists(changes in vec((any::<prop::sample::Index>(), any::<u8>()), 1..4)) {
        for name in ["real_aws_List", "real_hetzner_List", "full_MachineList"] {
            let bytes = damaged(name, &changes);
            prop_assert_eq!(first(&bytes), slowly(&bytes).and_then(|listing| sorted(Ok(listing))));
        }
    }

    /// Records are added, changed, reordered, duplicated and removed. Applying the differences must reproduce
    /// each List.
    #[test]
    fn differences_add_up_to_lists(rounds in vec((vec((0..6usize, machine()), 0..6), any::<bool>()), 1..8)) {
        let (mut known, mut told) = (Known::default(), Told::default());
        let mut fleet: Vec<Machine> = Vec::new();
        for (edits, reversed) in rounds {
            for (at, machine) in edits {
                if at < fleet.len() {
                    if at % 2 == 0 { fleet[at] = machine } else { fleet.remove(at); }
                } else {
                    fleet.push(machine);
                }
            }
            if reversed {
                fleet.reverse();
            }
            let bytes = MachineList { machines: fleet.clone(), ..MachineList::default() }.encode_to_vec();
            let listing = known.read(&bytes, &OwnIds::default()).unwrap();
            let always = |record: &Record| record.machine.is_err() || !record.violations.is_empty();
            let mut whole = slowly(&bytes).unwrap().records.changed;
            let must_be_told = whole.iter().filter(|record| always(record)).count();
            prop_assert_eq!(listing.records.changed.iter().filter(|record| always(record)).count(), must_be_told);
            told.hear(listing.records);
            // Records without a valid id cannot be tracked, so they are not compared.
            whole.retain(|record| record.id.is_some());
            let said: BTreeMap<_, _> =
                whole.into_iter().filter_map(|record| Some((record.id.clone()?, record))).collect();
            prop_assert_eq!(&told.0, &said);
            for (id, record) in &said {
                prop_assert!(known.contains(id));
                prop_assert_eq!(known.get(id), record.machine.as_ref().ok());
            }
            let again = known.read(&bytes, &OwnIds::default()).unwrap().records;
            // The records of a duplicated id may differ from each other.
            let twice = |id: &MachineId| fleet.iter().filter(|machine| machine.id == id.as_str()).count() > 1;
            let told_again = |record: &Record| always(record) || record.id.as_ref().is_some_and(twice);
            prop_assert!(again.changed.iter().all(told_again) && again.gone.is_empty());
        }
    }
}

fn idle(id: &str) -> Machine {
    Machine {
        id: id.to_owned(),
        state: 3,
        host: Some(HostRef { provider: "p".to_owned(), r#ref: format!("i-{id}") }),
        instance_type: "m6i.large".to_owned(),
        resources: Some(Resources { resources: map(&[("cpu", "2"), ("memory", "8Gi")]) }),
        labels: map(&[("a", "1"), ("b", "2"), ("c", "3")]),
        ..Machine::default()
    }
}

fn list_of(records: &[&[u8]]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for record in records {
        prost::encoding::encode_key(1, prost::encoding::WireType::LengthDelimited, &mut bytes);
        prost::encoding::encode_varint(record.len() as u64, &mut bytes);
        bytes.extend_from_slice(record);
    }
    bytes
}

/// Maps have no order on the wire, and some encoders shuffle them each time.
#[test]
fn reordered_map_entries_are_not_a_change() {
    let entry = |key: &str, value: &str| {
        let one = Machine { labels: map(&[(key, value)]), ..Machine::default() };
        one.encode_to_vec()
    };
    let plain = Machine { labels: BTreeMap::new(), ..idle("m") }.encode_to_vec();
    let with = |order: [&str; 3]| -> Vec<u8> {
        let labels = order.iter().flat_map(|key| entry(key, if *key == "a" { "1" } else { "2" }));
        plain.iter().copied().chain(labels).collect()
    };
    let mut known = Known::default();
    assert_eq!(
        known.read(&list_of(&[&with(["a", "b", "c"])]), &OwnIds::default()).unwrap().records.changed.len(),
        1
    );
    let before = Arc::clone(known.get(&MachineId::trusted("m")).unwrap());
    for order in [["c", "b", "a"], ["b", "a", "c"]] {
        let records = known.read(&list_of(&[&with(order)]), &OwnIds::default()).unwrap().records;
        assert_eq!((records.changed.len(), records.gone.len(), records.whole), (0, 0, false));
    }
    assert!(Arc::ptr_eq(&before, known.get(&MachineId::trusted("m")).unwrap()));
    // The same strings in other positions are a change.
    let swapped = Machine { labels: map(&[("a", "2"), ("b", "1"), ("c", "2")]), ..idle("m") };
    assert_eq!(
        known.read(&list_of(&[&swapped.encode_to_vec()]), &OwnIds::default()).unwrap().records.changed.len(),
        1
    );
}

/// Encodings that BigFleet never writes but a decoder must accept: unknown fields, groups, split messages and
/// duplicate keys.
#[test]
fn unusual_encodings_agree_with_the_generated_decoder() {
    let plain = idle("m").encode_to_vec();
    let more = |tail: &[u8]| -> Vec<u8> { [&plain, tail].concat() };
    let group = [0xfb, 0x07, 0x08, 0x01, 0xfc, 0x07];
    let part = Machine {
        resources: Some(Resources { resources: map(&[("cpu", "4"), ("gpu", "1")]) }),
        labels: map(&[("a", "9")]),
        ..Machine::default()
    };
    for record in [
        more(&[0xf8, 0x07, 0x05]),
        more(&[0xfd, 0x07, 1, 2, 3, 4]),
        more(&[0xf9, 0x07, 1, 2, 3, 4, 5, 6, 7, 8]),
        more(&group),
        more(&part.encode_to_vec()),
        more(&[0x10, 0x05, 0x10, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01]),
    ] {
        let bytes = list_of(&[&record, &idle("n").encode_to_vec()]);
        let slow = slowly(&bytes).unwrap();
        let mut known = Known::default();
        assert_eq!(known.read(&bytes, &OwnIds::default()).unwrap(), slow);
        // A second read loses nothing and does not skip an invalid record as unchanged.
        let mut told = Told::default();
        told.hear(slow.records.clone());
        told.hear(known.read(&bytes, &OwnIds::default()).unwrap().records);
        let said = slow.records.changed.into_iter().filter_map(|record| Some((record.id.clone()?, record)));
        assert_eq!(told.0, said.collect());
    }
}

/// After an undecodable List the next one is reported in full, since the changes in its first part were never
/// reported.
#[test]
fn after_an_unreadable_list_the_next_is_whole() {
    let mut known = Known::default();
    let good = MachineList { machines: vec![idle("a"), idle("b")], ..MachineList::default() }.encode_to_vec();
    assert_eq!(known.read(&good, &OwnIds::default()).unwrap().records.changed.len(), 2);
    let mut moved = idle("a");
    moved.zone = "z2".to_owned();
    let torn = list_of(&[&moved.encode_to_vec(), &[0x0a, 0x7f]]);
    let error = known.read(&torn, &OwnIds::default()).unwrap_err();
    assert_eq!(error.to_string(), MachineList::decode(torn.as_slice()).unwrap_err().to_string());
    let next = known.read(&good, &OwnIds::default()).unwrap().records;
    assert!(next.whole && next.changed.len() == 2 && next.gone.is_empty());
    assert!(!known.read(&good, &OwnIds::default()).unwrap().records.whole);
}

#[test]
fn an_unreadable_delta_is_followed_by_a_full_list() {
    let mut known = Known::default();
    let list = MachineList { revision: b"7".to_vec().into(), ..Default::default() };
    known.read(&list.encode_to_vec(), &OwnIds::default()).unwrap();
    assert!(known.expect_delta(true));
    known.read(&[0xff], &OwnIds::default()).unwrap_err();
    assert!(!known.expect_delta(true));
}

#[test]
fn both_decoders_agree_on_any_wire_type_of_a_list_or_machine_field() {
    for field in super::arbitrary::every_field_with_every_wire_type() {
        let record = [idle("m").encode_to_vec(), field.clone()].concat();
        for bytes in [field, list_of(&[&record])] {
            assert_eq!(first(&bytes), slowly(&bytes).and_then(|listing| sorted(Ok(listing))), "{bytes:?}");
        }
    }
}
