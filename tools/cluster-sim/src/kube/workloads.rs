//! The controllers that create pods: ReplicaSet, StatefulSet, DaemonSet and Job.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::{DaemonSet, ReplicaSet, StatefulSet};
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{
    self, NodeSelector, NodeSelectorRequirement, NodeSelectorTerm, PersistentVolumeClaim,
    PersistentVolumeClaimVolumeSource, PodTemplateSpec, Volume,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use super::controllers::owned_by;
use super::matching::{node_affinity_holds, tolerates_node};
use super::nodes::{NOT_READY, UNREACHABLE, UNSCHEDULABLE};
use super::objects::{self, Node, Phase, Pod};
use super::pods::tolerate;
use super::summary::Key;
use super::{Cluster, Kind};

/// The writes of one pass.
#[derive(Default)]
struct Plan {
    claims: Vec<PersistentVolumeClaim>,
    /// A name that ends with a dash gets a unique suffix.
    create: Vec<v1::Pod>,
    delete: Vec<String>,
}

fn count(replicas: Option<i32>) -> usize {
    usize::try_from(replicas.unwrap_or(1)).unwrap_or(0)
}

fn from_template(kind: &str, owner: &ObjectMeta, suffix: &str, template: &PodTemplateSpec) -> v1::Pod {
    let ObjectMeta { labels, annotations, .. } = template.metadata.clone().unwrap_or_default();
    let name = format!("{}-{suffix}", objects::name(owner));
    let metadata = ObjectMeta { labels, annotations, ..owned_by(kind, owner, name) };
    v1::Pod { metadata, spec: template.spec.clone(), status: None }
}

impl Cluster {
    pub(super) fn control_workloads(&mut self) {
        let mut owned: BTreeMap<Option<Key>, Vec<&Pod>> = BTreeMap::new();
        for pod in self.pods.values() {
            owned.entry(pod.summary.owner).or_default().push(pod);
        }
        let pods_of =
            |meta: &ObjectMeta| owned.get(&Some(Key::of(objects::uid(meta)))).map_or(&[][..], Vec::as_slice);
        let mut plan = Plan::default();
        self.daemon_sets
            .values()
            .for_each(|set| self.plan_daemon_set(set, pods_of(&set.metadata), &mut plan));
        self.replica_sets.values().for_each(|set| plan.replica_set(set, pods_of(&set.metadata)));
        self.stateful_sets
            .values()
            .for_each(|set| self.plan_stateful_set(set, pods_of(&set.metadata), &mut plan));
        self.jobs.values().for_each(|job| plan.job(job, pods_of(&job.metadata)));

        for mut claim in plan.claims {
            self.admit(&mut claim.metadata);
            let name = objects::name(&claim.metadata).to_owned();
            claim.spec.get_or_insert_default().volume_name = self.volume_reserved_for(&name);
            self.changed(Kind::Claim, &name);
            self.claims.insert(name, claim);
        }
        for mut pod in plan.create {
            if let Some(name) = pod.metadata.name.as_mut().filter(|name| name.ends_with('-')) {
                name.push_str(&self.serial.to_string());
            }
            self.create_pod(pod);
        }
        plan.delete.iter().for_each(|name| self.delete_pod(name, None));
    }

    /// A pod is replaced only once it is gone, and in order unless the policy is `Parallel`.
    fn plan_stateful_set(&self, set: &StatefulSet, pods: &[&Pod], plan: &mut Plan) {
        let in_order = set.spec.pod_management_policy.as_deref() != Some("Parallel");
        let replicas = count(set.spec.replicas);
        for ordinal in 0..replicas {
            let name = format!("{}-{ordinal}", objects::name(&set.metadata));
            let existing = self.pods.get(&name);
            if existing.is_none() {
                let mut pod =
                    from_template("StatefulSet", &set.metadata, &ordinal.to_string(), &set.spec.template);
                pod.metadata.labels.get_or_insert_default().extend([
                    ("statefulset.kubernetes.io/pod-name".to_owned(), name.clone()),
                    ("apps.kubernetes.io/pod-index".to_owned(), ordinal.to_string()),
                ]);
                for template in set.spec.volume_claim_templates.iter().flatten() {
                    let volume = objects::name(&template.metadata).to_owned();
                    let claim_name = format!("{volume}-{name}");
                    if !self.claims.contains_key(&claim_name) {
                        let mut claim = template.clone();
                        claim.metadata.name = Some(claim_name.clone());
                        claim.metadata.namespace.clone_from(&set.metadata.namespace);
                        plan.claims.push(claim);
                    }
                    let source = PersistentVolumeClaimVolumeSource { claim_name, read_only: None };
                    let volume =
                        Volume { name: volume, persistent_volume_claim: Some(source), ..Volume::default() };
                    pod.spec.get_or_insert_default().volumes.get_or_insert_default().push(volume);
                }
                plan.create.push(pod);
            }
            if in_order && !existing.is_some_and(|pod| pod.ready && pod.is_active()) {
                return;
            }
        }
        let ordinal = |pod: &Pod| pod.name().rsplit('-').next().and_then(|text| text.parse::<usize>().ok());
        let mut excess: Vec<&Pod> =
            pods.iter().copied().filter(|pod| ordinal(pod) >= Some(replicas)).collect();
        excess.sort_by_key(|pod| Reverse(ordinal(pod)));
        excess.truncate(if in_order { 1 } else { excess.len() });
        plan.delete.extend(excess.iter().filter(|pod| pod.is_active()).map(|pod| pod.name().to_owned()));
    }

    fn plan_daemon_set(&self, set: &DaemonSet, pods: &[&Pod], plan: &mut Plan) {
        let covered: Vec<&str> = pods.iter().filter_map(|pod| daemon_node(pod)).collect();
        let uncovered = self.nodes.values().filter(|node| !covered.contains(&node.name()));
        plan.create.extend(uncovered.filter_map(|node| daemon_pod(set, node)));
        let homeless = pods.iter().filter(|pod| {
            pod.node().is_none() && daemon_node(pod).is_none_or(|node| !self.nodes.contains_key(node))
        });
        plan.delete.extend(homeless.map(|pod| pod.name().to_owned()));
    }

    /// Whether a DaemonSet pod of this node is not bound, and would take any room that becomes free.
    pub(crate) fn awaits_daemon(&self, node: &str) -> bool {
        self.pods
            .values()
            .any(|pod| pod.node().is_none() && pod.is_owned_by("DaemonSet") && daemon_node(pod) == Some(node))
    }

    /// The DaemonSet pods that a node would get.
    pub(crate) fn daemon_pods_for(&self, node: &Node) -> Vec<Pod> {
        let pods = self.daemon_sets.values().filter_map(|set| daemon_pod(set, node));
        pods.map(|pod| self.with_defaults(pod)).collect()
    }
}

impl Plan {
    fn replica_set(&mut self, set: &ReplicaSet, pods: &[&Pod]) {
        let Some(template) = &set.spec.template else { return };
        let mut active: Vec<&Pod> = pods.iter().copied().filter(|pod| pod.is_active()).collect();
        let wanted = count(set.spec.replicas);
        self.create
            .extend((active.len()..wanted).map(|_| from_template("ReplicaSet", &set.metadata, "", template)));
        if active.len() > wanted {
            // Deletion order: unbound, not running, not ready, most replicas on the same node, newest.
            active.sort_by_cached_key(|pod| {
                let neighbours =
                    pods.iter().filter(|other| other.is_active() && other.summary.node == pod.summary.node);
                (pod.node().is_some(), pod.phase, pod.ready, Reverse(neighbours.count()), Reverse(pod.serial))
            });
            self.delete.extend(active[..active.len() - wanted].iter().map(|pod| pod.name().to_owned()));
        }
    }

    fn job(&mut self, job: &Job, pods: &[&Pod]) {
        let Some(spec) = &job.spec else { return };
        let deleted = count(job.status.as_ref().and_then(|status| status.succeeded).or(Some(0)));
        let succeeded = deleted + pods.iter().filter(|pod| pod.phase == Phase::Succeeded).count();
        let remaining = count(spec.completions.or(spec.parallelism)).saturating_sub(succeeded);
        let active = pods.iter().filter(|pod| pod.is_active()).count();
        let missing = active..remaining.min(count(spec.parallelism));
        self.create.extend(missing.map(|_| from_template("Job", &job.metadata, "", &spec.template)));
    }
}

/// The pod that a DaemonSet creates for a node, if the node is to have one.
fn daemon_pod(set: &DaemonSet, node: &Node) -> Option<v1::Pod> {
    if !node_affinity_holds(set.spec.template.spec.as_ref()?, node) {
        return None;
    }
    let mut pod = from_template("DaemonSet", &set.metadata, "", &set.spec.template);
    let spec = pod.spec.as_mut()?;
    let added = [(NOT_READY, "NoExecute"), (UNREACHABLE, "NoExecute"), (UNSCHEDULABLE, "NoSchedule")];
    spec.tolerations.get_or_insert_default().extend(added.map(|(key, effect)| tolerate(key, effect)));
    let field = NodeSelectorRequirement {
        key: "metadata.name".to_owned(),
        operator: "In".to_owned(),
        values: Some(vec![node.name().to_owned()]),
    };
    let term = NodeSelectorTerm { match_expressions: None, match_fields: Some(vec![field]) };
    let affinity = spec.affinity.get_or_insert_default().node_affinity.get_or_insert_default();
    affinity.required_during_scheduling_ignored_during_execution =
        Some(NodeSelector { node_selector_terms: vec![term] });
    tolerates_node(spec, node).then_some(pod)
}

/// The node that a DaemonSet pod was created for.
pub(crate) fn daemon_node(pod: &Pod) -> Option<&str> {
    let affinity = pod.spec().affinity.as_ref()?.node_affinity.as_ref()?;
    let term =
        affinity.required_during_scheduling_ignored_during_execution.as_ref()?.node_selector_terms.first()?;
    term.match_fields.as_ref()?.first()?.values.as_ref()?.first().map(String::as_str)
}
