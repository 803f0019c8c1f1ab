//! The workload report that a roll-up may carry. It is for display only, so it is taken off the roll-up and
//! accepted or dropped on its own.
//!
//! The limits are:
//!
//! - 4 MiB in all, of which 512,000 bytes for namespaces and messages.
//! - 317 bytes for a name or a kind, and 1,024 for a message.
//! - 8 groups of pending pods in a workload, each with 4 machines and 1,000 pod hashes.

mod report;

use bigfleet_types::MachineId;
use bytes::Bytes;

use self::report::{Entry, NamespaceEntry, NodeEntry};
pub use self::report::{Namespace, Report, Workload};
use super::cursor::{Cursor, Read, Unusual, delimited, varint};
use super::rollup::{MAX_POOLS, length, limit, text};
use super::{Error, MAX_TEXT_BYTES, Problem, shown};
use crate::names;
use crate::v1alpha1::{NamespaceUsage, NodeLoad, NodePoolActivity, PendingPods, WorkloadUsage};

/// The maximum size of an encoded report, in bytes.
pub const MAX_BYTES: usize = 4 << 20;
/// Twice what operators send, which leaves room for framing and for fields of later versions.
const MAX_NAMED_BYTES: usize = 2 * names::MAX_BYTES;
const MAX_MESSAGE_BYTES: usize = 1024;
const MAX_GROUPS: usize = 8;
const MAX_GROUP_MACHINES: usize = 4;
const MAX_GROUP_HASHES: usize = 1000;

/// `ClusterCapacityNeeds.workload_report`.
const FIELD: u64 = 102;
const NAMESPACES: u64 = delimited(1);
const NODES: u64 = delimited(2);
const MESSAGES: u64 = delimited(3);
const UNREPORTED_PODS: u64 = varint(4);
const NAMES_OFF: u64 = varint(5);
const NODE_POOLS: u64 = delimited(6);

/// Removes the workload report from an encoded `ClusterCapacityNeeds` and returns it, still encoded. A roll-up
/// that cannot be parsed in place is left as it is.
pub fn take(rollup: &mut Bytes) -> Option<Bytes> {
    let (mut first, mut is_last) = (None, false);
    let mut offset = 0;
    let found = each_field(rollup, |field, report| {
        is_last = report.is_some() && first.is_none();
        first = first.or(report.map(|report| (offset, report)));
        offset += field.len();
    });
    let (start, report) = found.ok().and(first)?;
    // Encoders put the report last, so the usual case copies nothing.
    if is_last && !report.is_empty() && report.as_ptr_range().end == rollup.as_ptr_range().end {
        let report = rollup.slice_ref(report);
        rollup.truncate(start);
        return Some(report);
    }
    // Protobuf merges the occurrences of a message field as if they were concatenated.
    let (mut rest, mut merged) = (Vec::new(), Vec::new());
    each_field(rollup, |field, report| match report {
        Some(report) => merged.extend_from_slice(report),
        None => rest.extend_from_slice(field),
    })
    .ok()?;
    *rollup = rest.into();
    Some(merged.into())
}

/// Calls `visit` with each whole field of a roll-up and, if it is a workload report, with its content.
fn each_field<'a>(rollup: &'a [u8], mut visit: impl FnMut(&'a [u8], Option<&'a [u8]>)) -> Read<()> {
    /// Stands for a report with the wrong wire type: there is no field 0.
    const MALFORMED: &[u8] = &[0];
    let mut cursor = Cursor::new(rollup);
    loop {
        let start = cursor;
        let report = match cursor.key()? {
            0 => return Ok(()),
            key if key == delimited(FIELD) => Some(cursor.bytes()?),
            key => cursor.skip(key).map(|()| (key >> 3 == FIELD).then_some(MALFORMED))?,
        };
        visit(cursor.since(start), report);
    }
}

/// A report whose lists are counted and not decoded.
#[derive(Default)]
struct Outline {
    nodes: usize,
    messages: usize,
    named_bytes: usize,
    unreported_pods: u32,
    names_off: bool,
}

impl Outline {
    fn read(encoded: &[u8]) -> Read<Self> {
        let (mut outline, mut cursor) = (Self::default(), Cursor::new(encoded));
        loop {
            let start = cursor;
            match cursor.key()? {
                0 => return Ok(outline),
                NODES => outline.nodes += cursor.bytes().map(|_| 1)?,
                key @ (NAMESPACES | MESSAGES) => {
                    cursor.bytes()?;
                    outline.messages += usize::from(key == MESSAGES);
                    outline.named_bytes += cursor.since(start).len();
                }
                UNREPORTED_PODS => outline.unreported_pods = cursor.int32()?.cast_unsigned(),
                NAMES_OFF => outline.names_off = cursor.int64()? != 0,
                key => cursor.skip_unless(key, &[1, 2, 3, 4, 5])?,
            }
        }
    }
}

/// Validates an encoded `WorkloadReport`. The result shares no memory with `encoded`.
///
/// # Errors
/// The report is too large, cannot be decoded or has an invalid field. Paths begin with `workload_report`.
pub fn accept(encoded: &[u8]) -> Result<Report, Error> {
    accept_fields(encoded).map_err(|error| error.within("workload_report"))
}

fn accept_fields(encoded: &[u8]) -> Result<Report, Error> {
    // Decoding can take 70 times the encoded size, so sizes are checked first and entries are decoded singly.
    at_most("", encoded.len(), MAX_BYTES)?;
    let outline = Outline::read(encoded).map_err(malformed)?;
    at_most("namespaces", outline.named_bytes, MAX_NAMED_BYTES)?;
    let mut report = Report::new(outline.unreported_pods, outline.names_off);
    let mut cursor = Cursor::new(encoded);
    loop {
        let key = cursor.key().map_err(malformed)?;
        match key {
            0 => break,
            NAMESPACES => {
                let i = report.namespaces.len();
                let added = decode(&mut cursor).and_then(|one| add_namespace(&mut report, one, &outline));
                added.map_err(|error| error.within(format_args!("namespaces[{i}]")))?;
            }
            NODES => {
                let i = report.nodes.len();
                let added = decode(&mut cursor).and_then(|node| add_node(&mut report, node));
                added.map_err(|error| error.within(format_args!("nodes[{i}]")))?;
            }
            NODE_POOLS => {
                let i = report.node_pools.len();
                let added = decode(&mut cursor).and_then(|pool| add_node_pool(&mut report, pool));
                added.map_err(|error| error.within(format_args!("node_pools[{i}]")))?;
            }
            MESSAGES => {
                let message = cursor.text().map_err(malformed)?;
                length(format_args!("messages[{}]", report.messages.len()), message, MAX_MESSAGE_BYTES)?;
                let message = report.push_text(message);
                report.messages.push(message);
            }
            _ => cursor.skip(key).map_err(malformed)?,
        }
    }
    report.finish();
    unique("namespaces", report.namespaces().map(|namespace| namespace.name))?;
    unique("nodes", report.machine_ids())?;
    Ok(report)
}

fn add_namespace(report: &mut Report, mut usage: NamespaceUsage, outline: &Outline) -> Result<(), Error> {
    match usage.workloads.is_empty() {
        true => length("name", &usage.name, MAX_TEXT_BYTES)?,
        false => text("name", &usage.name)?,
    }
    cost("omitted_dollars_per_hour", usage.omitted_dollars_per_hour)?;
    for (i, workload) in usage.workloads.iter_mut().enumerate() {
        check_workload(workload, outline).map_err(|error| error.within(format_args!("workloads[{i}]")))?;
        if workload.kind == names::DEFAULT_KIND {
            workload.kind.clear();
        }
    }
    usage.workloads.sort_by(|a, b| (&a.name, report::kind(&a.kind)).cmp(&(&b.name, report::kind(&b.kind))));
    let is_same = |(a, b): &(&WorkloadUsage, &WorkloadUsage)| (&a.name, &a.kind) == (&b.name, &b.kind);
    if let Some((twice, _)) = usage.workloads.iter().zip(usage.workloads.iter().skip(1)).find(is_same) {
        return Err(repeated("workloads", &twice.name));
    }
    let first = report.workloads.len();
    for mut workload in usage.workloads {
        let entry = Entry {
            name: report.push_text(&std::mem::take(&mut workload.name)),
            kind: report.push_text(&std::mem::take(&mut workload.kind)),
            dollars_per_hour: std::mem::take(&mut workload.dollars_per_hour),
            pending_pods: workload.pending.iter().fold(0, |sum, group| group.count.saturating_add(sum)),
            rest: report.push_encoded(&workload),
        };
        report.workloads.push(entry);
    }
    let entry = NamespaceEntry {
        name: report.push_text(&usage.name),
        workloads: (first..report.workloads.len()).into(),
        omitted_dollars_per_hour: usage.omitted_dollars_per_hour,
    };
    report.namespaces.push(entry);
    report.omitted_workloads += u64::from(usage.omitted_workloads);
    Ok(())
}

fn check_workload(workload: &WorkloadUsage, outline: &Outline) -> Result<(), Error> {
    text("name", &workload.name)?;
    length("kind", &workload.kind, MAX_TEXT_BYTES)?;
    cost("dollars_per_hour", workload.dollars_per_hour)?;
    limit("pod_nodes", workload.pod_nodes.len(), workload.pod_hashes.len())?;
    for node in &workload.pod_nodes {
        index("pod_nodes", *node, outline.nodes + 1, "0, or 1 plus an index of `nodes`")?;
    }
    limit("pending", workload.pending.len(), MAX_GROUPS)?;
    for (i, group) in workload.pending.iter().enumerate() {
        check_group(group, outline).map_err(|error| error.within(format_args!("pending[{i}]")))?;
    }
    Ok(())
}

/// An unknown `state` is allowed: a later operator may have more.
fn check_group(group: &PendingPods, outline: &Outline) -> Result<(), Error> {
    index("message", group.message, outline.messages, "an index of `messages`")?;
    limit("pod_hashes", group.pod_hashes.len(), MAX_GROUP_HASHES)?;
    limit("machine_ids", group.machine_ids.len(), MAX_GROUP_MACHINES)?;
    group.machine_ids.iter().try_for_each(|id| machine_id("machine_ids", id))
}

fn add_node(report: &mut Report, mut node: NodeLoad) -> Result<(), Error> {
    machine_id("machine_id", &node.machine_id)?;
    length("name", &node.name, MAX_TEXT_BYTES)?;
    let entry = NodeEntry {
        machine_id: report.push_text(&std::mem::take(&mut node.machine_id)),
        name: report.push_text(&std::mem::take(&mut node.name)),
        rest: report.push_encoded(&node),
    };
    report.nodes.push(entry);
    Ok(())
}

fn add_node_pool(report: &mut Report, pool: NodePoolActivity) -> Result<(), Error> {
    /// Keeps every sum finite.
    const MAX_DOLLARS: f64 = 1e12;
    limit("", report.node_pools.len() + 1, MAX_POOLS)?;
    text("name", &pool.name)?;
    if let Some(dollars) = pool.dollars_per_hour.filter(|dollars| !(0.0..=MAX_DOLLARS).contains(dollars)) {
        let problem = Problem::OutOfRange { found: dollars.to_string(), expected: "from 0 to 1e12" };
        return Err(Error::at("dollars_per_hour", problem));
    }
    report.node_pools.push(pool);
    Ok(())
}

fn decode<M: prost::Message + Default>(cursor: &mut Cursor<'_>) -> Result<M, Error> {
    M::decode(cursor.bytes().map_err(malformed)?).map_err(|_| malformed(Unusual))
}

fn malformed(_: Unusual) -> Error {
    Error::at("", Problem::OutOfRange { found: "its encoding".to_owned(), expected: "valid protobuf" })
}

fn at_most(field: &str, found: usize, limit: usize) -> Result<(), Error> {
    if found > limit { Err(Error::at(field, Problem::TooLong { found, limit })) } else { Ok(()) }
}

fn machine_id(field: &str, id: &str) -> Result<(), Error> {
    MachineId::parse(id).map(drop).map_err(|error| Error::at(field, Problem::Id(error)))
}

fn cost(field: &str, dollars: f32) -> Result<(), Error> {
    if dollars.is_finite() && dollars >= 0.0 {
        return Ok(());
    }
    Err(Error::at(
        field,
        Problem::OutOfRange { found: dollars.to_string(), expected: "a finite number from 0" },
    ))
}

fn index(field: &str, found: u32, end: usize, expected: &'static str) -> Result<(), Error> {
    if usize::try_from(found).is_ok_and(|found| found < end) {
        return Ok(());
    }
    Err(Error::at(field, Problem::OutOfRange { found: found.to_string(), expected }))
}

fn unique<'a>(field: &str, mut sorted: impl Iterator<Item = &'a str>) -> Result<(), Error> {
    let mut previous = None;
    let twice = sorted.find(|value| previous.replace(*value) == Some(*value));
    twice.map_or(Ok(()), |twice| Err(repeated(field, twice)))
}

fn repeated(field: &str, value: &str) -> Error {
    Error::at(field, Problem::OutOfRange { found: shown(value), expected: "unique within the list" })
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;
    use crate::v1alpha1::{ClusterCapacityNeeds, WorkloadReport};

    #[test]
    fn a_report_is_taken_off_wherever_and_however_often_it_occurs() {
        let rest = ClusterCapacityNeeds { cluster_id: "a".into(), ..Default::default() }.encode_to_vec();
        let field = |unreported_pods, names_off| {
            let workload_report = Some(WorkloadReport { unreported_pods, names_off, ..Default::default() });
            ClusterCapacityNeeds { workload_report, ..Default::default() }.encode_to_vec()
        };
        let taken = |parts: &[&[u8]]| {
            let mut rollup = Bytes::from(parts.concat());
            let report = take(&mut rollup);
            assert_eq!(rollup, rest);
            report.map(|report| accept(&report).map(|report| (report.unreported_pods, report.names_off)).ok())
        };
        assert_eq!(taken(&[&rest]), None);
        assert_eq!(taken(&[&rest, &field(0, false)]), Some(Some((0, false))));
        assert_eq!(taken(&[&rest, &field(3, false)]), Some(Some((3, false))));
        assert_eq!(taken(&[&field(3, false), &rest]), Some(Some((3, false))));
        assert_eq!(taken(&[&rest, &field(3, false), &field(0, true)]), Some(Some((3, true))));
        let (as_varint, truncated_inside) = ([0xb0, 0x06, 1], [0xb2, 0x06, 2, 0x0a, 9]);
        assert_eq!(
            (taken(&[&rest, &as_varint]), taken(&[&rest, &truncated_inside])),
            (Some(None), Some(None))
        );
    }
}
