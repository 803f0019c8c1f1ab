//! Computes a pod's desired CapacityRequest from the pod, the existing request and the rules. It is a pure
//! function, and returns no action once the cluster matches.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_types::UnixNanos;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::ObjectMeta;

use super::facts::{Facts, Problem};
use super::penalties::Defaults;
use crate::crd::{CapacityRequest, CapacityRequestPhase, CapacityRequestSpec, names};

/// Settings that apply to all pods.
#[derive(Debug, Clone, PartialEq)]
pub struct Rules {
    /// Penalties by PriorityClass.
    pub defaults: Defaults,
    /// Namespaces whose pods get no `CapacityRequest`.
    pub excluded_namespaces: BTreeSet<String>,
    /// How long a pod that is stuck terminating still counts after its grace period ends.
    pub terminating_grace: Duration,
    /// The requests assumed for a pod that has none. May be empty.
    pub default_requests: BTreeMap<String, Quantity>,
}

impl Default for Rules {
    fn default() -> Self {
        Self {
            defaults: Defaults::default(),
            excluded_namespaces: BTreeSet::new(),
            terminating_grace: Duration::from_secs(300),
            default_requests: BTreeMap::new(),
        }
    }
}

/// The existing `CapacityRequest` that has the name derived from the pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Current {
    /// The request's uid.
    pub uid: String,
    /// The pod uid in the request's owned-by-pod label.
    pub pod: Option<String>,
    /// The hash of its current spec; `None` if the object cannot be parsed.
    pub hash: Option<String>,
    /// Whether the shard has acknowledged the request.
    pub acknowledged: bool,
    /// Whether the request is being deleted.
    pub deleting: bool,
}

impl Current {
    /// Extracts these fields from the object.
    #[must_use]
    pub fn of(object: &CapacityRequest) -> Self {
        let phase = object.status.as_ref().and_then(|status| status.phase);
        let meta = &object.metadata;
        Self {
            uid: meta.uid.clone().unwrap_or_default(),
            pod: meta.labels.as_ref().and_then(|labels| labels.get(names::OWNED_BY_POD)).cloned(),
            hash: Some(hash(&object.spec)),
            acknowledged: phase == Some(CapacityRequestPhase::Acknowledged),
            deleting: meta.deletion_timestamp.is_some(),
        }
    }
}

/// The write that a pod needs.
#[derive(Debug, Clone, PartialEq)]
pub enum Action {
    /// No write is needed.
    Nothing,
    /// Creates or corrects the request with server-side apply.
    Apply(Box<CapacityRequest>),
    /// Deletes the request, provided that its uid still matches.
    Delete {
        /// The request's name.
        name: String,
        /// The request's uid.
        uid: String,
    },
}

/// The outcome of a reconciliation, for metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Outcome {
    /// The request was created.
    Created,
    /// The request exists and is up to date.
    Exists,
    /// The request was out of date and was updated.
    Updated,
    /// The pod is gone; the garbage collector deletes its request.
    PodGone,
    /// The pod has succeeded or failed.
    PodTerminal,
    /// The pod is excluded from the demand.
    PodExcluded,
    /// The reconciliation failed.
    Error,
}

impl Outcome {
    /// The label value.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Created => "cr_created",
            Self::Exists => "cr_exists",
            Self::Updated => "cr_updated",
            Self::PodGone => "pod_gone",
            Self::PodTerminal => "pod_terminal",
            Self::PodExcluded => "pod_excluded",
            Self::Error => "error",
        }
    }
}

/// A message for users, reported as an Event once per pod and reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notice {
    /// Whether the Event's type is Warning.
    pub warning: bool,
    /// CamelCase reason.
    pub reason: &'static str,
    /// One sentence.
    pub message: String,
}

/// The result of reconciling one pod.
#[derive(Debug, Clone, PartialEq)]
pub struct Decision {
    /// The write to perform.
    pub action: Action,
    /// The outcome to count if the action succeeds.
    pub outcome: Outcome,
    /// The notices to report if the action succeeds.
    pub notices: Vec<Notice>,
    /// When to reconcile again even if no object changes.
    pub again: Option<UnixNanos>,
}

/// Reconciles one pod. `unmanaged` returns whether a node is outside BigFleet's management.
#[must_use]
pub fn decide(
    pod: &Facts,
    current: Option<&Current>,
    rules: &Rules,
    unmanaged: &dyn Fn(&str) -> bool,
    now: UnixNanos,
) -> Decision {
    let mut decision =
        Decision { action: Action::Nothing, outcome: Outcome::Exists, notices: Vec::new(), again: None };
    let name = pod.request_name();
    // Never modify another pod's request. Names include a hash of the pod's uid, so a third party created it.
    let foreign = current.is_some_and(|current| current.pod.as_ref().is_some_and(|uid| *uid != pod.uid));
    let demand = match eligibility(pod, rules, unmanaged, now) {
        Eligibility::Counts { until } => {
            decision.again = until;
            pod.demand.as_ref()
        }
        Eligibility::Out(outcome) => {
            decision.outcome = outcome;
            decision.action = withdraw(&name, current.filter(|_| !foreign));
            return decision;
        }
    };
    let demand = match demand {
        Ok(demand) => demand,
        Err(problem) => {
            let reason = match problem {
                Problem::Affinity(_) => "UnsupportedNodeAffinity",
                Problem::Quantity(_) => "InvalidRequests",
            };
            decision.notices.push(Notice { warning: true, reason, message: problem.to_string() });
            decision.outcome = Outcome::PodExcluded;
            decision.action = withdraw(&name, current.filter(|_| !foreign));
            return decision;
        }
    };
    if foreign {
        decision.outcome = Outcome::Error;
        decision.notices.push(Notice {
            warning: true,
            reason: "CapacityRequestTaken",
            message: format!(
                "CapacityRequest {name} belongs to another pod; delete it so that this pod gets its own"
            ),
        });
        return decision;
    }
    let (spec, problems) = complete(demand, pod, rules);
    if !problems.is_empty() {
        let message = problems.join("; ");
        decision.notices.push(Notice { warning: true, reason: "InvalidPenalty", message });
    }
    let wanted = hash(&spec);
    match current {
        // The watch will report the deletion, and the pod then gets a new request.
        Some(current) if current.deleting => {}
        Some(current) if current.hash.as_ref() == Some(&wanted) => {
            if current.acknowledged && pod.unschedulable {
                decision.notices.push(Notice {
                    warning: false,
                    reason: "CapacityAcknowledged",
                    message: format!(
                        "BigFleet counts this pod (CapacityRequest {name}), which does not mean that a machine fits it; \
                         see what it waits for with: kubectl bigfleet explain -n {} pod/{}",
                        pod.namespace, pod.name
                    ),
                });
            }
        }
        Some(_) => {
            decision.outcome = Outcome::Updated;
            decision.action = Action::Apply(Box::new(object(pod, name, spec, wanted)));
        }
        None => {
            decision.outcome = Outcome::Created;
            if pod.unschedulable {
                decision.notices.push(Notice {
                    warning: false,
                    reason: "CapacityRequested",
                    message: format!(
                        "no node fits this pod, so it is reported to BigFleet (CapacityRequest {name})"
                    ),
                });
            }
            decision.action = Action::Apply(Box::new(object(pod, name, spec, wanted)));
        }
    }
    decision
}

/// Adds the default requests and the penalties to a pod's demand. Also returns the problems of its annotations.
pub(super) fn complete(
    demand: &CapacityRequestSpec,
    pod: &Facts,
    rules: &Rules,
) -> (CapacityRequestSpec, Vec<String>) {
    let mut spec = demand.clone();
    if spec.resources.is_empty() {
        spec.resources = rules.default_requests.clone();
    }
    let (penalties, problems) = rules.defaults.resolve(&pod.annotated, pod.priority_class.as_deref());
    spec.interruption_penalty = penalties.interruption.map(Quantity);
    spec.reclamation_penalty = penalties.reclamation.map(Quantity);
    (spec, problems)
}

enum Eligibility {
    /// The pod counts as demand, at most until `until`.
    Counts { until: Option<UnixNanos> },
    /// The pod does not count as demand.
    Out(Outcome),
}

fn eligibility(pod: &Facts, rules: &Rules, unmanaged: &dyn Fn(&str) -> bool, now: UnixNanos) -> Eligibility {
    if pod.finished {
        return Eligibility::Out(Outcome::PodTerminal);
    }
    let out = Eligibility::Out(Outcome::PodExcluded);
    if pod.exempt.is_some() || rules.excluded_namespaces.contains(&pod.namespace) {
        return out;
    }
    match &pod.node {
        None if pod.gated || pod.deletion.is_some() => return out,
        Some(node) if unmanaged(node) => return out,
        None | Some(_) => {}
    }
    match pod.deletion.map(|deletion| deletion.after(rules.terminating_grace)) {
        Some(end) if now >= end => out,
        until => Eligibility::Counts { until },
    }
}

fn withdraw(name: &str, current: Option<&Current>) -> Action {
    match current {
        Some(current) if !current.deleting => {
            Action::Delete { name: name.to_owned(), uid: current.uid.clone() }
        }
        _ => Action::Nothing,
    }
}

/// Hashes the spec to 16 hex digits.
#[must_use]
pub fn hash(spec: &CapacityRequestSpec) -> String {
    // Serialisation cannot fail: a spec has only string-keyed maps, lists and scalars.
    let text = serde_json::to_vec(spec).unwrap_or_default();
    names::hex(&text, 8)
}

fn object(pod: &Facts, name: String, spec: CapacityRequestSpec, hash: String) -> CapacityRequest {
    CapacityRequest {
        metadata: ObjectMeta {
            name: Some(name),
            namespace: Some(pod.namespace.clone()),
            labels: Some(BTreeMap::from([(names::OWNED_BY_POD.to_owned(), pod.uid.clone())])),
            annotations: Some(BTreeMap::from([(names::SPEC_HASH.to_owned(), hash)])),
            // Without blockOwnerDeletion, which would need a permission on pods/finalizers.
            owner_references: Some(vec![OwnerReference {
                api_version: "v1".to_owned(),
                kind: "Pod".to_owned(),
                name: pod.name.clone(),
                uid: pod.uid.clone(),
                controller: Some(true),
                block_owner_deletion: None,
            }]),
            ..ObjectMeta::default()
        },
        spec,
        status: None,
    }
}
