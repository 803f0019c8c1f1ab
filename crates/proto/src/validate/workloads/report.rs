//! A validated workload report in a compact form: a shard keeps one for each of thousands of clusters.
//!
//! Names and costs are indexed, because searches and the cost history read all of them. The other fields stay
//! encoded until they are shown.

use std::ops::Range;

use prost::Message as _;

use crate::names::DEFAULT_KIND;
use crate::v1alpha1::{NodeLoad, NodePoolActivity, WorkloadUsage};

/// A range in one of a report's buffers or lists.
#[derive(Debug, Clone, Copy)]
pub(super) struct Span(u32, u32);

impl From<Range<usize>> for Span {
    fn from(range: Range<usize>) -> Self {
        // A report is far smaller than 4 GiB.
        let narrow = |at| u32::try_from(at).unwrap_or(u32::MAX);
        Self(narrow(range.start), narrow(range.end))
    }
}

impl Span {
    fn range(self) -> Range<usize> {
        self.0 as usize..self.1 as usize
    }
}

#[derive(Debug)]
pub(super) struct NamespaceEntry {
    pub(super) name: Span,
    pub(super) workloads: Span,
    pub(super) omitted_dollars_per_hour: f32,
}

#[derive(Debug)]
pub(super) struct Entry {
    pub(super) name: Span,
    pub(super) kind: Span,
    pub(super) dollars_per_hour: f32,
    pub(super) pending_pods: u32,
    pub(super) rest: Span,
}

#[derive(Debug)]
pub(super) struct NodeEntry {
    pub(super) machine_id: Span,
    pub(super) name: Span,
    pub(super) rest: Span,
}

/// A validated workload report.
#[derive(Debug, Default)]
pub struct Report {
    /// Pending pods that nothing reports as demand.
    pub unreported_pods: u32,
    /// The operator was told not to report names.
    pub names_off: bool,
    /// The workloads that the operator left out.
    pub omitted_workloads: u64,
    /// The cost of all workloads, including those left out, as the operator states it.
    pub dollars_per_hour: f64,
    /// Karpenter's NodePools.
    pub node_pools: Vec<NodePoolActivity>,
    text: String,
    encoded: Vec<u8>,
    pub(super) namespaces: Vec<NamespaceEntry>,
    pub(super) workloads: Vec<Entry>,
    /// In the operator's order, to which workloads refer.
    pub(super) nodes: Vec<NodeEntry>,
    /// Indexes of `nodes`, by machine id.
    by_machine: Vec<usize>,
    pub(super) messages: Vec<Span>,
}

/// One namespace of a [`Report`].
#[derive(Debug, Clone, Copy)]
pub struct Namespace<'a> {
    /// Empty for the sum of the namespaces that were left out.
    pub name: &'a str,
    /// The cost of its workloads that were left out.
    pub omitted_dollars_per_hour: f64,
    report: &'a Report,
    workloads: Span,
}

/// One workload of a [`Report`].
#[derive(Debug, Clone, Copy)]
pub struct Workload<'a> {
    /// Never empty.
    pub name: &'a str,
    /// Such as `Deployment`. Never empty.
    pub kind: &'a str,
    /// Its cost, as the operator states it.
    pub dollars_per_hour: f64,
    /// Its pods that are not bound to a node.
    pub pending_pods: u32,
    rest: &'a [u8],
}

pub(super) fn kind(on_the_wire: &str) -> &str {
    if on_the_wire.is_empty() { DEFAULT_KIND } else { on_the_wire }
}

impl Report {
    pub(super) fn new(unreported_pods: u32, names_off: bool) -> Self {
        Self { unreported_pods, names_off, ..Self::default() }
    }

    pub(super) fn push_text(&mut self, text: &str) -> Span {
        self.text.push_str(text);
        (self.text.len() - text.len()..self.text.len()).into()
    }

    pub(super) fn push_encoded(&mut self, message: &impl prost::Message) -> Span {
        let start = self.encoded.len();
        self.encoded.extend(message.encode_to_vec());
        (start..self.encoded.len()).into()
    }

    /// Sorts and sums the entries, and frees spare capacity.
    pub(super) fn finish(&mut self) {
        let text = |span: Span| &self.text[span.range()];
        self.namespaces.sort_by_key(|namespace| text(namespace.name));
        self.by_machine = (0..self.nodes.len()).collect();
        self.by_machine.sort_by_key(|at| text(self.nodes[*at].machine_id));
        self.dollars_per_hour = self.namespaces().map(Namespace::dollars_per_hour).sum();
        self.text.shrink_to_fit();
        self.encoded.shrink_to_fit();
        self.namespaces.shrink_to_fit();
        self.workloads.shrink_to_fit();
        self.nodes.shrink_to_fit();
        self.messages.shrink_to_fit();
    }

    fn text(&self, span: Span) -> &str {
        &self.text[span.range()]
    }

    pub(super) fn machine_ids(&self) -> impl Iterator<Item = &str> {
        self.by_machine.iter().map(|at| self.text(self.nodes[*at].machine_id))
    }

    /// The memory that the report takes, in bytes.
    #[must_use]
    pub fn memory(&self) -> usize {
        size_of::<Self>()
            + self.text.len()
            + self.encoded.len()
            + size_of_val(&*self.namespaces)
            + size_of_val(&*self.workloads)
            + size_of_val(&*self.nodes)
            + size_of_val(&*self.by_machine)
            + size_of_val(&*self.messages)
            + self.node_pools.iter().map(|pool| size_of_val(pool) + pool.name.len()).sum::<usize>()
    }

    /// The namespaces, by name.
    pub fn namespaces(&self) -> impl Iterator<Item = Namespace<'_>> {
        self.namespaces.iter().map(|entry| Namespace {
            name: self.text(entry.name),
            omitted_dollars_per_hour: entry.omitted_dollars_per_hour.into(),
            report: self,
            workloads: entry.workloads,
        })
    }

    /// The text that `PendingPods.message` refers to.
    #[must_use]
    pub fn message(&self, index: u32) -> &str {
        self.messages.get(index as usize).map_or("", |span| self.text(*span))
    }

    /// The number by which `WorkloadUsage.pod_nodes` refers to a machine's node.
    #[must_use]
    pub fn node_number(&self, machine_id: &str) -> Option<u32> {
        let at =
            self.by_machine.binary_search_by_key(&machine_id, |at| self.text(self.nodes[*at].machine_id));
        u32::try_from(self.by_machine[at.ok()?] + 1).ok()
    }

    /// The machine id and the name of the node with this number; `None` for 0.
    #[must_use]
    pub fn node_names(&self, number: u32) -> Option<(&str, &str)> {
        let entry = self.nodes.get(number.checked_sub(1)? as usize)?;
        Some((self.text(entry.machine_id), self.text(entry.name)))
    }

    /// The node of a machine. The caller must check that the machine belongs to the reporting cluster.
    #[must_use]
    pub fn node(&self, machine_id: &str) -> Option<NodeLoad> {
        let entry = &self.nodes[self.node_number(machine_id)? as usize - 1];
        let rest = NodeLoad::decode(&self.encoded[entry.rest.range()]).ok()?;
        Some(NodeLoad { machine_id: machine_id.to_owned(), name: self.text(entry.name).to_owned(), ..rest })
    }
}

impl<'a> Namespace<'a> {
    /// Its workloads, by name and then kind.
    pub fn workloads(self) -> impl Iterator<Item = Workload<'a>> {
        let report = self.report;
        report.workloads[self.workloads.range()].iter().map(|entry| Workload {
            name: report.text(entry.name),
            kind: kind(report.text(entry.kind)),
            dollars_per_hour: entry.dollars_per_hour.into(),
            pending_pods: entry.pending_pods,
            rest: &report.encoded[entry.rest.range()],
        })
    }

    /// The cost of its workloads, including those left out, as the operator states it.
    #[must_use]
    pub fn dollars_per_hour(self) -> f64 {
        self.omitted_dollars_per_hour
            + self.workloads().map(|workload| workload.dollars_per_hour).sum::<f64>()
    }
}

impl Workload<'_> {
    /// Decodes its pods and requests. `name`, `kind` and `dollars_per_hour` are unset in the result.
    #[must_use]
    pub fn pods(&self) -> WorkloadUsage {
        // These bytes were encoded from a message of this type.
        WorkloadUsage::decode(self.rest).unwrap_or_default()
    }
}
