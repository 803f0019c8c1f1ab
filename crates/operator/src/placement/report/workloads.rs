//! The workload report: pods, requests and cost by name, for display. Nothing that decides reads it.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_proto::names::{DEFAULT_KIND, pod_hash};
use bigfleet_proto::v1alpha1::{NodeLoad, PendingState, WorkloadReport};
use bigfleet_types::{Resources, UnixNanos};
use hashbrown::HashMap;

use super::budget::{self, Group, Key, Workload};
use super::names;
use crate::objects::Uid;
use crate::placement::assignments::{Assignment, Assignments, Owner, PodKey};
use crate::placement::model::activity::{CORES_PER_GPU, cost_weight};
use crate::placement::model::cluster::{Cluster, PodState};
use crate::placement::model::device_objects::ClaimSource;
use crate::placement::model::karpenter::Karpenter;
use crate::placement::model::machines::Machines;
use crate::placement::model::objects::PodSpec;
use crate::placement::model::reservations::{Asked, MAX_PODS, Reservations};
use crate::placement::provisioning::assign::Outcome;
use crate::placement::provisioning::explanation::{Explainer, Wait};
use crate::placement::reservation::{Entry, Reserver};

/// The time between two reports grows with the cluster, which bounds their share of CPU time and traffic.
const GAP_PER_POD: Duration = Duration::from_millis(1);
const GAPS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));
const MAX_GROUPS: usize = 8;
const MAX_MACHINES: usize = 4;
const MIB: u64 = 1 << 20;

const GATED: Wait<'_> = Wait::CannotHelp("it has scheduling gates, and counts once they are removed");
const PER_NODE: Wait<'_> =
    Wait::CannotHelp("it belongs to an existing node; see its FailedScheduling events");

/// The virtual pods, and where they have room.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reserved<'a> {
    pub(super) reservations: &'a Reservations,
    pub(super) reserver: &'a Reserver,
    pub(super) assignments: &'a Assignments,
}

/// The last report that was built.
#[derive(Debug, Default)]
pub(crate) struct Workloads {
    report: WorkloadReport,
    version: u64,
    built: Option<UnixNanos>,
    is_stale: bool,
}

impl Workloads {
    pub(crate) fn invalidate(&mut self) {
        self.is_stale = true;
    }

    /// Rebuilds the report if that is due, and returns it with its version.
    pub(super) fn refresh(
        &mut self,
        explainer: Explainer<'_>,
        machines: &Machines,
        outcomes: &[(Uid, Outcome)],
        (reserved, karpenter): (Reserved<'_>, &Karpenter),
    ) -> (u64, &WorkloadReport) {
        let pods = u32::try_from(explainer.cluster.pods.len()).unwrap_or(u32::MAX);
        let gap = GAP_PER_POD.saturating_mul(pods).clamp(GAPS.0, GAPS.1);
        if self.is_stale && self.built.is_none_or(|at| explainer.now.since(at) >= gap) {
            (self.is_stale, self.built) = (false, Some(explainer.now));
            let node_pools = super::node_pools::activity(explainer.cluster, karpenter);
            let report = WorkloadReport { node_pools, ..build(explainer, machines, outcomes, reserved) };
            self.version += u64::from(report != self.report);
            self.report = report;
        }
        (self.version, &self.report)
    }
}

fn build<'a>(
    explainer: Explainer<'a>,
    machines: &Machines,
    outcomes: &'a [(Uid, Outcome)],
    Reserved { reservations, reserver, assignments }: Reserved<'a>,
) -> WorkloadReport {
    let (cluster, has_names) = (explainer.cluster, explainer.config.report_names);
    let (mut nodes, rates) = nodes(cluster, machines);
    let mut tally = Tally::default();
    let mut unreported_pods = 0_u32;
    for (uid, outcome) in outcomes {
        let Some(pod) = cluster.pods.get(uid).filter(|_| cluster.pending.contains(uid)) else { continue };
        let wait = explainer.wait(pod, outcome);
        unreported_pods += u32::from(matches!(wait, Wait::Unreported));
        tally.add_pending(pod, wait);
    }
    for pod in cluster.pods.values().filter(|pod| pod.pod.deletion.is_none()) {
        match &pod.pod.node {
            Some(node) => tally.add_bound(cluster, pod, rates.get(&**node).copied().unwrap_or_default()),
            None if pod.pod.gated => tally.add_pending(pod, GATED),
            None if pod.template.is_per_node() => tally.add_pending(pod, PER_NODE),
            None => {}
        }
    }
    for (uid, asked) in &reservations.asked {
        let Some((object, entry)) = reservations.objects.get(uid).zip(reserver.entries.get(uid)) else {
            continue;
        };
        let owner = if object.buffer.is_some() { Owner::Headroom } else { Owner::Request };
        let workload =
            reserved(cluster, &object.name, asked, entry, assignments.of(&owner(uid.clone())), &rates);
        if !(workload.bound.is_empty() && workload.pending.is_empty()) {
            tally.workloads.push(((&object.namespace, &object.name, object.kind()), workload));
        }
    }
    if !has_names {
        nodes.iter_mut().for_each(|node| node.name.clear());
    }
    let report =
        WorkloadReport { nodes, unreported_pods, names_off: !has_names, ..WorkloadReport::default() };
    budget::fill(report, tally.workloads)
}

/// The virtual pods of a reservation, as a workload. Their name is one that no pod can have.
fn reserved(
    cluster: &Cluster,
    name: &str,
    asked: &Asked,
    entry: &Entry,
    room: &[Assignment],
    rates: &HashMap<&str, Rate>,
) -> Workload<'static> {
    let (mut workload, hash) = (Workload::default(), pod_hash(&format!("{name}/")));
    let sets = if let Asked::Pods(sets) = asked { &sets[..] } else { &[] };
    for Assignment { pod, node, .. } in room {
        let PodKey::Virtual(at) = pod else { continue };
        let Some(set) = sets.get(*at) else { continue };
        let ((number, rate), requests) =
            (rates.get(&**node).copied().unwrap_or_default(), &set.pod.pod.spec.requests);
        workload.cpu_millis = workload.cpu_millis.saturating_add(amount(requests, "cpu"));
        workload.memory_bytes = workload.memory_bytes.saturating_add(amount(requests, "memory"));
        workload.nano_dollars += (rate * pod_weight(cluster, &set.pod.pod.spec)).floor();
        workload.bound.push((hash, number));
    }
    workload.pending.extend(entry.lack.iter().map(|lack| Group {
        state: lack.state,
        message: lack.message[..lack.message.floor_char_boundary(1024)].to_owned(),
        machines: Vec::new(),
        pods: vec![hash; lack.pods.clamp(1, MAX_PODS)],
    }));
    workload
}

/// A node's number in the report, counted from 1, and the nano-dollars an hour for each unit of [`cost_weight`].
type Rate = (u32, f64);

fn nodes<'a>(cluster: &'a Cluster, machines: &Machines) -> (Vec<NodeLoad>, HashMap<&'a str, Rate>) {
    let (mut loads, mut rates) = (Vec::new(), HashMap::new());
    for (id, machine) in &machines.all {
        let Some((node, _)) = machine.node.as_deref().and_then(|name| cluster.node(name)) else { continue };
        let (used, allocatable) = (&node.used, &node.status.allocatable);
        loads.push(NodeLoad {
            machine_id: id.to_string(),
            name: node.name.to_string(),
            pods: u32::try_from(node.pods.len()).unwrap_or(u32::MAX),
            requested_cpu_millis: amount(used, "cpu"),
            allocatable_cpu_millis: amount(allocatable, "cpu"),
            requested_memory_mib: amount(used, "memory") / MIB,
            allocatable_memory_mib: amount(allocatable, "memory") / MIB,
        });
        let gpus =
            cluster.devices.on_node(&node.name).filter(|one| one.device.driver.contains("gpu")).count();
        // Pods that were bound without the scheduler can request more than the node has.
        let whole = (cost_weight(allocatable) + gpus as f64 * CORES_PER_GPU).max(cost_weight(used));
        let price = machine.list_price().map_or(0, |list| machine.adjustment.billed(list).nano()) as f64;
        let rate = if whole > 0.0 { price / whole } else { 0.0 };
        rates.insert(&*node.name, (u32::try_from(loads.len()).unwrap_or(0), rate));
    }
    (loads, rates)
}

fn amount(resources: &Resources, name: &str) -> u64 {
    u64::try_from(resources.get(name)).unwrap_or(0)
}

/// The [`cost_weight`] of a pod's requests and of the GPUs in its own DRA claims.
fn pod_weight(cluster: &Cluster, spec: &PodSpec) -> f64 {
    let claims = spec.device_claims.iter().filter_map(|source| match source {
        ClaimSource::Template(name) => cluster.devices.templates.get(&(spec.namespace.clone(), name.clone())),
        ClaimSource::Shared(_) => None,
    });
    let requests = claims.flat_map(|claim| &claim.requests).filter_map(|alternatives| alternatives.first());
    let gpus: f64 =
        requests.filter(|one| one.class.contains("gpu")).map(|one| f64::from(one.count.unwrap_or(1))).sum();
    cost_weight(&spec.requests) + gpus * CORES_PER_GPU
}

#[derive(Default)]
struct Tally<'a> {
    workloads: Vec<(Key<'a>, Workload<'a>)>,
    by_key: BTreeMap<Key<'a>, usize>,
    /// Saves looking up the name of every replica.
    by_owner: HashMap<&'a Uid, usize>,
}

impl<'a> Tally<'a> {
    fn add(&mut self, pod: &'a PodState) -> &mut Workload<'a> {
        let mut find = || {
            let (name, kind) = names::workload(&pod.pod);
            let key = (&*pod.pod.spec.namespace, name, if kind == DEFAULT_KIND { "" } else { kind });
            *self.by_key.entry(key).or_insert_with(|| {
                self.workloads.push((key, Workload::default()));
                self.workloads.len() - 1
            })
        };
        // The mirror pods of a node have one owner, but are different workloads.
        let at = if pod.pod.spec.mirror {
            find()
        } else {
            *self.by_owner.entry(pod.workload()).or_insert_with(find)
        };
        let (workload, requests) = (&mut self.workloads[at].1, &pod.pod.spec.requests);
        workload.cpu_millis = workload.cpu_millis.saturating_add(amount(requests, "cpu"));
        workload.memory_bytes = workload.memory_bytes.saturating_add(amount(requests, "memory"));
        workload
    }

    fn add_bound(&mut self, cluster: &Cluster, pod: &'a PodState, (node, rate): Rate) {
        let workload = self.add(pod);
        // Whole nano-dollars add up exactly, so the order of the pods does not change the report.
        workload.nano_dollars += (rate * pod_weight(cluster, &pod.pod.spec)).floor();
        workload.bound.push((pod_hash(&pod.pod.name), node));
    }

    fn add_pending(&mut self, pod: &'a PodState, wait: Wait<'a>) {
        let groups = &mut self.add(pod).pending;
        let (state, message) = (wait.state(), wait.message(false));
        let mut at = groups.iter().position(|group| group.state == state && group.message == message);
        if at.is_none() && groups.len() >= MAX_GROUPS - 1 {
            // The last group holds all further causes.
            at = Some(MAX_GROUPS - 1);
            let message = "This pod waits for another reason; see its Events.".to_owned();
            groups
                .resize(MAX_GROUPS, Group { state: PendingState::Unspecified, message, ..Group::default() });
        }
        let at = at.unwrap_or_else(|| {
            groups.push(Group { state, message, ..Group::default() });
            groups.len() - 1
        });
        let group = &mut groups[at];
        group.pods.push(pod_hash(&pod.pod.name));
        if let Some(machine) = wait.machine().map(|machine| &*machine.machine_id)
            && group.machines.len() < MAX_MACHINES
            && !group.machines.contains(&machine)
        {
            group.machines.push(machine);
        }
    }
}
