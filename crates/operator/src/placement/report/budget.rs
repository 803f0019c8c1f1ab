//! Encodes the workloads of a report within its size limit, leaving out what people are least likely to ask about.

use std::collections::BTreeMap;

use bigfleet_proto::names::{MAX_BYTES, NODE_BYTES};
use bigfleet_proto::v1alpha1::{NamespaceUsage, PendingPods, PendingState, WorkloadReport, WorkloadUsage};
use prost::Message as _;

/// The most pod hashes of one group of pending pods.
const MAX_PENDING_HASHES: usize = 1000;
/// The most bytes that a namespace takes apart from its name and workloads.
const NAMESPACE_BYTES: usize = 20;
/// Room for the unnamed namespace and the report's own fields.
const RESERVED_BYTES: usize = 64;

/// Namespace, name and kind.
pub(super) type Key<'a> = (&'a str, &'a str, &'a str);

/// The sums over the pods of one workload.
#[derive(Debug, Default)]
pub(super) struct Workload<'a> {
    pub(super) cpu_millis: u64,
    pub(super) memory_bytes: u64,
    /// An hour.
    pub(super) nano_dollars: f64,
    /// The hash and the node of each bound pod.
    pub(super) bound: Vec<(u32, u32)>,
    pub(super) pending: Vec<Group<'a>>,
}

/// Pending pods that wait for the same.
#[derive(Debug, Clone, Default)]
pub(super) struct Group<'a> {
    pub(super) state: PendingState,
    pub(super) message: String,
    pub(super) machines: Vec<&'a str>,
    pub(super) pods: Vec<u32>,
}

/// The bytes that are still available.
struct Budget(usize);

impl Budget {
    fn spend(&mut self, bytes: usize) -> bool {
        self.0.checked_sub(bytes).map(|left| self.0 = left).is_some()
    }
}

/// The size of a length-delimited field.
fn field_bytes(content: usize) -> usize {
    1 + prost::length_delimiter_len(content) + content
}

/// Adds the workloads to a report that already has its nodes.
pub(super) fn fill(
    mut report: WorkloadReport,
    mut workloads: Vec<(Key<'_>, Workload<'_>)>,
) -> WorkloadReport {
    let available = MAX_BYTES - RESERVED_BYTES - report.encoded_len().min(NODE_BYTES);
    let mut budget = Budget(if report.names_off { 0 } else { available });
    workloads.sort_unstable_by(|(a_key, a), (b_key, b)| {
        let pending = a.pending.is_empty().cmp(&b.pending.is_empty());
        pending.then(b.nano_dollars.total_cmp(&a.nano_dollars)).then(a_key.cmp(b_key))
    });
    // Namespaces come first, so that their cost is complete even when workloads are omitted.
    let mut namespaces: BTreeMap<&str, (NamespaceUsage, f64)> = BTreeMap::new();
    for ((namespace, ..), _) in &workloads {
        if !namespaces.contains_key(namespace)
            && budget.0 > available / 2
            && budget.spend(namespace.len() + NAMESPACE_BYTES)
        {
            namespaces.insert(namespace, Default::default());
        }
    }
    let mut messages = BTreeMap::new();
    let mut included = Vec::new();
    for (key, workload) in &mut workloads {
        let has_namespace = namespaces.contains_key(key.0);
        match has_namespace.then(|| encode(*key, workload, &mut messages, &mut budget)).flatten() {
            Some(usage) => included.push((key.0, usage, std::mem::take(&mut workload.bound))),
            None => {
                let (usage, cost) = namespaces.entry(if has_namespace { key.0 } else { "" }).or_default();
                usage.omitted_workloads += 1;
                *cost += workload.nano_dollars;
            }
        }
    }
    for (namespace, mut usage, mut pods) in included {
        let before = field_bytes(usage.encoded_len());
        pods.sort_unstable();
        (usage.pod_hashes, usage.pod_nodes) = pods.into_iter().unzip();
        if !budget.spend(field_bytes(usage.encoded_len()) - before) {
            (usage.pod_hashes, usage.pod_nodes) = Default::default();
        }
        namespaces.entry(namespace).or_default().0.workloads.push(usage);
    }
    for (name, (mut usage, cost)) in namespaces {
        usage.workloads.sort_unstable_by(|a, b| (&a.name, &a.kind).cmp(&(&b.name, &b.kind)));
        (usage.name, usage.omitted_dollars_per_hour) = (name.to_owned(), dollars(cost));
        report.namespaces.push(usage);
    }
    report.messages = vec![String::new(); messages.len()];
    messages.into_iter().for_each(|(text, at)| report.messages[at] = text);
    report
}

/// A workload without its bound pods; `None` if it does not fit, with its new messages.
fn encode(
    (_, name, kind): Key<'_>,
    workload: &mut Workload<'_>,
    messages: &mut BTreeMap<String, usize>,
    budget: &mut Budget,
) -> Option<WorkloadUsage> {
    let count = |items: usize| u32::try_from(items).unwrap_or(u32::MAX);
    let mut new_messages = Vec::new();
    let mut pending = Vec::new();
    for group in &mut workload.pending {
        let message = messages.get(&group.message).copied().unwrap_or_else(|| {
            new_messages.push(group.message.clone());
            messages.len() + new_messages.len() - 1
        });
        group.pods.sort_unstable();
        pending.push(PendingPods {
            state: group.state.into(),
            count: count(group.pods.len()),
            message: count(message),
            machine_ids: group.machines.iter().map(|id| (*id).to_owned()).collect(),
            pod_hashes: group.pods.iter().copied().take(MAX_PENDING_HASHES).collect(),
        });
    }
    let usage = WorkloadUsage {
        name: name.to_owned(),
        kind: kind.to_owned(),
        bound_pods: count(workload.bound.len()),
        cpu_millis: workload.cpu_millis,
        memory_mib: workload.memory_bytes.div_ceil(1 << 20),
        dollars_per_hour: dollars(workload.nano_dollars),
        pending,
        ..WorkloadUsage::default()
    };
    let texts: usize = new_messages.iter().map(|text| field_bytes(text.len())).sum();
    budget.spend(field_bytes(usage.encoded_len()) + texts).then(|| {
        let first = messages.len();
        messages.extend(new_messages.into_iter().zip(first..));
        usage
    })
}

#[allow(clippy::cast_possible_truncation, reason = "seven digits are enough for display")]
fn dollars(nano_dollars: f64) -> f32 {
    (nano_dollars / 1e9) as f32
}
