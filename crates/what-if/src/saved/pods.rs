//! Turns the rows of an export back into pods, with the constraints that a row keeps.

use std::sync::Arc;

use bigfleet_operator::objects::{CapacityRequest, LabelSelector, NodeCondition, NodeTerm, Toleration};
use bigfleet_operator::placement::{Labels, Owner, PodSpec, PodTerm, Spread};
use bigfleet_types::placement::{ATTACHABLE_VOLUMES, Unit};
use bigfleet_types::{Need, Operator, Requirement, Resources, WhenUnsatisfiable, keys, pool};

use crate::workload::Workload;

/// The taint of the export's nodes. It keeps off the pods that the real operator could not place there.
pub(crate) const EXISTING_NODE: &str = "what-if.bigfleet.lucy.sh/existing";
/// No valid namespace, so that no selector of a manifest matches these pods.
const NAMESPACE: &str = "(saved)";

pub(crate) fn may_use_existing_nodes(spec: &mut Arc<PodSpec>) {
    if spec.labels.contains_key(crate::workload::CLAIMS_DEVICES) {
        return;
    }
    Arc::make_mut(spec).tolerations.push(toleration(EXISTING_NODE));
}

fn toleration(key: &str) -> Toleration {
    Toleration { key: key.to_owned(), operator: "Exists".to_owned(), ..Toleration::default() }
}

/// `owner` is a uid for the pods' controller, and `tolerated` are the keys of taints.
pub(super) fn workload<'t>(
    owner: &str,
    need: &Need,
    unit: &Unit,
    never_preempts: bool,
    tolerated: impl Iterator<Item = &'t str>,
) -> Workload {
    let profile = &need.profile;
    let (mut spec, mut controller) = (PodSpec::default(), Owner::default());
    (controller.uid, controller.kind) = (owner.into(), "ReplicaSet".to_owned());
    (spec.owner, spec.namespace) = (Some(controller), NAMESPACE.to_owned());
    // Only the types that the cluster has had would offer attachable volumes.
    let requests = unit.resources.iter().filter(|(name, _)| !name.as_str().starts_with(ATTACHABLE_VOLUMES));
    let requests = Resources::from_amounts(requests.map(|(name, amount)| (name.clone(), amount)));
    (spec.requests, spec.priority, spec.never_preempts) = (requests, profile.priority(), never_preempts);
    (spec.interruption, spec.reclamation) = (Some(profile.interruption()), Some(profile.reclamation()));
    let conditions = Vec::from_iter(profile.requirements().iter().filter_map(condition));
    spec.node_terms =
        (!conditions.is_empty()).then(|| vec![NodeTerm { labels: conditions, fields: Vec::new() }]);
    let group = need.group.as_str();
    let in_pool = pool::labels(group).chain(pool::name(group).map(|name| (keys::POOL, name)));
    (spec.node_selector, spec.tolerations) =
        (labels(&Vec::from_iter(in_pool)), tolerated.map(toleration).collect());

    let (replicas, gang) = (("owner", owner), ("group", group));
    spec.labels = labels(&[replicas, gang]);
    spec.affinity.extend(profile.same().map(|same| term(&same.key, gang)));
    let enforced =
        profile.spread().iter().filter(|one| one.when_unsatisfiable == WhenUnsatisfiable::DoNotSchedule);
    spec.spread
        .extend(enforced.map(|one| spread(&one.topology_key, one.max_skew.unsigned_abs(), 0, replicas)));
    match unit.max_per_machine {
        0 => {}
        1 => spec.anti_affinity.push(term(keys::HOSTNAME, replicas)),
        // With too few domains, the skew is a limit for each.
        most => spec.spread.push(spread(keys::HOSTNAME, most, u32::MAX, replicas)),
    }
    let request = CapacityRequest {
        resources: unit.resources.to_strings(),
        priority: spec.priority,
        ..Default::default()
    };
    spec.demand = Some(Arc::new(request));
    Workload { name: "".into(), spec: Arc::new(spec), replicas: unit.count, waits: false }
}

fn condition(requirement: &Requirement) -> Option<NodeCondition> {
    let operator = match requirement.operator {
        Operator::In => "In",
        Operator::NotIn => "NotIn",
        // The operator adds this to a row without requirements.
        Operator::Exists if *requirement.key == *keys::INSTANCE_TYPE => return None,
        Operator::Exists => "Exists",
        Operator::DoesNotExist => "DoesNotExist",
        Operator::Same => return None,
    };
    let values = requirement.values.iter().map(ToString::to_string).collect();
    Some(NodeCondition { key: requirement.key.to_string(), operator: operator.to_owned(), values })
}

fn labels(pairs: &[(&str, &str)]) -> Labels {
    pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

fn selector(label: (&str, &str)) -> Option<LabelSelector> {
    Some(LabelSelector { match_labels: labels(&[label]), match_expressions: Vec::new() })
}

fn term(key: &str, label: (&str, &str)) -> PodTerm {
    let mut term = PodTerm::default();
    (term.topology_key, term.selector, term.namespaces) =
        (key.to_owned(), selector(label), vec![NAMESPACE.into()]);
    term
}

fn spread(key: &str, max_skew: u32, min_domains: u32, label: (&str, &str)) -> Spread {
    let mut spread = Spread::default();
    (spread.topology_key, spread.selector) = (key.to_owned(), selector(label));
    (spread.max_skew, spread.min_domains) = (max_skew.max(1), min_domains);
    spread
}
