//! Tests of the conversion of Kubernetes objects into placement's observations.

use std::assert_matches;

use bigfleet_kubernetes::observe;
use bigfleet_operator::io::Input;
use bigfleet_operator::objects::NodeTerm;
use bigfleet_operator::placement::{Observation, Pod, PodSpec};
use bigfleet_types::{PenaltyBucket, Quantity, UnixNanos};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::pods_kit;

fn object<K: DeserializeOwned>(mut value: Value) -> K {
    for (field, default) in [("namespace", "a"), ("name", "x"), ("uid", "u")] {
        if value["metadata"][field].is_null() {
            value["metadata"][field] = json!(default);
        }
    }
    serde_json::from_value(value).unwrap()
}

fn pod(patch: Value) -> Pod {
    match observe::pod(&pods_kit::pod(patch)) {
        Some(Observation::Pod(pod)) => pod,
        other => panic!("{other:?}"),
    }
}

fn daemon_set(metadata: Value, spec: Value) -> Option<PodSpec> {
    let set = json!({ "metadata": metadata, "spec": { "selector": {}, "template": { "spec": spec } } });
    match observe::daemon_set(&object(set)) {
        Some(Observation::DaemonSet(_, template)) => template.as_deref().cloned(),
        other => panic!("{other:?}"),
    }
}

/// Each term as `key operator values`, with conditions joined by `&`.
fn terms(terms: Option<&Vec<NodeTerm>>) -> Vec<String> {
    let term = |term: &NodeTerm| {
        let all = term.labels.iter().chain(&term.fields);
        let all = all.map(|one| format!("{} {} {}", one.key, one.operator, one.values.join(",")));
        all.collect::<Vec<_>>().join(" & ")
    };
    terms.into_iter().flatten().map(term).collect()
}

fn ports(spec: &PodSpec) -> Vec<String> {
    spec.host_ports.iter().map(|one| format!("{}:{}/{}", one.ip, one.port, one.protocol)).collect()
}

#[test]
fn a_pod_has_its_scheduling_state_and_is_gone_once_finished() {
    let pending = pod(json!({
        "spec": { "priority": 7, "schedulingGates": [{ "name": "g" }], "resourceClaims": [{ "name": "gpu" }] },
        "status": { "nominatedNodeName": "n2",
                    "conditions": [{ "type": "PodScheduled", "status": "False", "reason": "Unschedulable" }] },
    }));
    assert!(pending.unschedulable && pending.gated && pending.spec.resource_claims);
    assert_eq!((pending.node, pending.nominated.as_deref(), pending.spec.priority), (None, Some("n2"), 7));
    let bound = pod(json!({
        "metadata": { "deletionTimestamp": "1970-01-01T00:00:02Z" },
        "spec": { "nodeName": "n1" }, "status": { "nominatedNodeName": "n2" },
    }));
    assert_eq!((bound.node.as_deref(), bound.nominated), (Some("n1"), None));
    assert_eq!(bound.deletion, Some(UnixNanos(2_000_000_000)));
    for phase in ["Succeeded", "Failed"] {
        let finished = observe::pod(&pods_kit::pod(json!({ "status": { "phase": phase } })));
        assert_matches!(finished, Some(Observation::PodGone(uid)) if &*uid == "uid-0");
    }
}

#[test]
fn requests_include_sidecars_overhead_and_a_resize_in_progress() {
    let pod = pod(json!({
        "spec": { "overhead": { "cpu": "100m" }, "initContainers": [
            { "name": "proxy", "restartPolicy": "Always", "resources": { "requests": { "cpu": "500m" } } }] },
        "status": { "containerStatuses": [{ "name": "main", "image": "", "imageID": "", "ready": true,
                                            "restartCount": 0, "allocatedResources": { "cpu": "2" } }] },
    }));
    assert_eq!((pod.spec.requests.get("cpu"), pod.spec.requests.len()), (2600, 1));
}

#[test]
fn a_bound_pod_with_an_unreadable_quantity_stays_on_its_node_and_fits_nowhere_else() {
    let requests = json!({ "cpu": "1", "memory": "lots" });
    let pod = pod(
        json!({ "spec": { "nodeName": "n1", "containers": [{ "name": "c", "resources": { "requests": requests } }] } }),
    );
    assert_eq!((pod.node.as_deref(), pod.spec.requests.get("cpu")), (Some("n1"), 1000));
    assert_eq!(pod.spec.requests.get("memory"), 100_000_000_000_000);
}

#[test]
fn annotations_give_protection_and_penalties() {
    let spec = |annotations: Value| pod(json!({ "metadata": { "annotations": annotations } })).spec;
    let (safe, keep) = ("cluster-autoscaler.kubernetes.io/safe-to-evict", "karpenter.sh/do-not-disrupt");
    assert_eq!(spec(json!({ safe: "true" })).safe_to_evict, Some(true));
    assert_eq!(spec(json!({ safe: "false" })).safe_to_evict, Some(false));
    assert_eq!(spec(json!({ safe: "true", keep: "true" })).safe_to_evict, Some(false));
    assert_eq!(spec(json!({ keep: "false" })).safe_to_evict, None);
    let spec = spec(
        json!({ "bigfleet.lucy.sh/interruption-penalty": "8", "bigfleet.lucy.sh/reclamation-penalty": "-1" }),
    );
    let eight = PenaltyBucket::from_dollars(Quantity::parse("8").unwrap());
    assert_eq!((spec.interruption, spec.reclamation), (Some(eight), None));
}

#[test]
fn a_protection_may_be_a_duration_and_an_unreadable_one_is_reported() {
    let spec = |annotations: Value| pod(json!({ "metadata": { "annotations": annotations } })).spec;
    let (safe, keep) = ("cluster-autoscaler.kubernetes.io/safe-to-evict", "karpenter.sh/do-not-disrupt");
    assert_eq!(spec(json!({ keep: "1h30m" })).protected_for.map(|time| time.as_secs()), Some(5400));
    assert_eq!(spec(json!({ safe: "on-completion" })).safe_to_evict, Some(false));
    for (key, value) in [(keep, ""), (keep, "0s"), (keep, "4 hours"), (keep, "True"), (safe, "no")] {
        assert!(spec(json!({ key: value })).invalid_annotation.as_ref().unwrap().contains(key), "{value}");
    }
}

#[test]
fn the_pods_of_other_per_node_controllers_are_daemons_and_cannot_keep_their_node() {
    let owner = json!({
        "apiVersion": "apps.kruise.io/v1alpha1", "kind": "DaemonSet", "name": "d", "uid": "d", "controller": true,
    });
    let unsafe_to_evict = json!({ "cluster-autoscaler.kubernetes.io/safe-to-evict": "false" });
    let annotated = json!({ "cluster-autoscaler.kubernetes.io/daemonset-pod": "true" });
    for metadata in [
        json!({ "ownerReferences": [owner], "annotations": unsafe_to_evict }),
        json!({ "annotations": annotated }),
    ] {
        let spec = pod(json!({ "metadata": metadata })).spec;
        assert_eq!((spec.daemon, spec.safe_to_evict), (true, None));
    }
}

#[test]
fn a_stateful_set_is_ordered_by_default() {
    for (policy, ordered) in [(Value::Null, true), (json!("Parallel"), false)] {
        let spec = json!({ "replicas": 3, "podManagementPolicy": policy, "selector": {}, "template": {} });
        let observed = observe::stateful_set_scale(&object(json!({ "spec": spec })));
        let Some(Observation::Scale(_, scale)) = observed else { panic!("{observed:?}") };
        assert_eq!((scale.replicas, scale.ordered), (3, ordered));
    }
}

#[test]
fn host_ports_and_claims_are_those_that_the_scheduler_checks() {
    let port = |port: i32| json!([{ "containerPort": 1, "hostPort": port }]);
    let pod = pod(json!({ "spec": {
        "initContainers": [{ "name": "once", "ports": port(10) }, { "name": "side", "restartPolicy": "Always", "ports": port(20) }],
        "containers": [{ "name": "c", "ports": [
            { "containerPort": 80 },
            { "containerPort": 53, "hostPort": 53, "protocol": "UDP", "hostIP": "0.0.0.0" },
            { "containerPort": 54, "hostPort": 54, "hostIP": "127.0.0.1" }] }],
        "volumes": [{ "name": "data", "persistentVolumeClaim": { "claimName": "db" } },
                    { "name": "scratch", "ephemeral": {} }, { "name": "tmp", "emptyDir": {} }],
    } }));
    assert_eq!(ports(&pod.spec), [":20/TCP", ":53/UDP", "127.0.0.1:54/TCP"]);
    assert_eq!(pod.spec.claims, ["db", "worker-0-scratch"]);
}

#[test]
fn affinity_terms_default_to_the_pods_namespace() {
    let required = |terms: Value| json!({ "requiredDuringSchedulingIgnoredDuringExecution": terms });
    let pod = pod(json!({ "spec": { "affinity": {
        "podAffinity": required(json!([{ "topologyKey": "zone", "labelSelector": {} }])),
        "podAntiAffinity": required(json!([{ "topologyKey": "host", "namespaceSelector": {} }])),
    } } }));
    let (together, apart) = (&pod.spec.affinity[0], &pod.spec.anti_affinity[0]);
    assert_eq!((&together.namespaces[..], together.selector.is_some()), (&["training".to_owned()][..], true));
    assert!(apart.namespaces.is_empty() && apart.namespace_selector.is_some() && apart.selector.is_none());
}

#[test]
fn spread_merges_match_label_keys_and_an_empty_selector_counts_no_pod() {
    let constraint = |when: &str, keys: Value| {
        json!({ "topologyKey": "zone", "maxSkew": 2, "whenUnsatisfiable": when, "labelSelector": {},
                "matchLabelKeys": keys, "minDomains": 3, "nodeTaintsPolicy": "Honor" })
    };
    let pod =
        pod(json!({ "metadata": { "labels": { "hash": "h1" } }, "spec": { "topologySpreadConstraints": [
        constraint("ScheduleAnyway", json!([])),
        constraint("DoNotSchedule", json!(["hash", "absent"])),
        constraint("DoNotSchedule", json!([])),
    ] } }));
    let [merged, empty] = &pod.spec.spread[..] else { panic!("{:?}", pod.spec.spread) };
    let expressions = &merged.selector.as_ref().unwrap().match_expressions;
    assert_eq!(expressions, &[("hash".to_owned(), "In".to_owned(), vec!["h1".to_owned()])]);
    assert_eq!((merged.max_skew, merged.min_domains, merged.honor_taints), (2, 3, true));
    assert_eq!(empty.selector, None);
}

#[test]
fn only_a_daemon_set_pod_is_nominated_for_the_node_in_its_affinity() {
    let owned_by = |kind: &str| {
        pod(json!({
            "metadata": { "ownerReferences": [{ "apiVersion": "apps/v1", "kind": kind, "name": "o", "uid": "uo", "controller": true }] },
            "spec": { "affinity": { "nodeAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": { "nodeSelectorTerms": [
                { "matchFields": [{ "key": "metadata.name", "operator": "In", "values": ["n7"] }] }] } } } },
        }))
    };
    assert_eq!(owned_by("DaemonSet").nominated.as_deref(), Some("n7"));
    assert_eq!(owned_by("ReplicaSet").nominated, None);
}

#[test]
fn a_daemon_set_template_gets_the_defaults_of_its_pods() {
    let containers = json!([{ "name": "c", "ports": [{ "containerPort": 9100 }], "resources": { "limits": { "cpu": "250m" } } }]);
    let plain = daemon_set(json!({}), json!({ "containers": containers })).unwrap();
    assert_eq!((plain.requests.get("cpu"), plain.tolerations.len(), plain.host_ports.len()), (250, 6, 0));
    let spec = json!({ "containers": containers, "hostNetwork": true, "nodeName": "n1" });
    let host = daemon_set(json!({}), spec.clone()).unwrap();
    assert_eq!(host.tolerations[6].key, "node.kubernetes.io/network-unavailable");
    assert_eq!(ports(&host), [":9100/TCP"]);
    assert_eq!(terms(host.node_terms.as_ref()), ["metadata.name In n1"]);
    assert_eq!(daemon_set(json!({ "deletionTimestamp": "2026-01-01T00:00:00Z" }), spec), None);
}

#[test]
fn a_pod_level_limit_is_the_request_of_a_template_whose_containers_name_none() {
    let set = json!({ "spec": { "selector": {}, "template": { "spec": {
        "resources": { "limits": { "cpu": "4", "memory": "1Ki" } },
        "containers": [{ "name": "c", "resources": { "requests": { "cpu": "1" } } }],
    } } } });
    for observed in [observe::replica_set(&object(set.clone())), observe::stateful_set(&object(set))] {
        let Some(Observation::Controller(_, Some(requests))) = observed else { panic!("{observed:?}") };
        assert_eq!((requests.get("cpu"), requests.get("memory")), (1000, 1024));
    }
}

#[test]
fn a_node_keeps_readable_amounts_and_protecting_annotations() {
    let observed = observe::node(&object(json!({
        "metadata": { "creationTimestamp": "1970-01-01T00:00:01Z",
                      "annotations": { "karpenter.sh/do-not-disrupt": "true", "other": "x" } },
        "status": { "allocatable": { "cpu": "7920m", "pods": "110", "example.com/x": "many" },
                    "conditions": [{ "type": "Ready", "status": "True", "lastTransitionTime": "1970-01-01T00:00:03Z" }] },
    })));
    let Some(Input::Node(node, status)) = observed else { panic!("{observed:?}") };
    assert_eq!(Vec::from_iter(node.annotations.keys()), ["karpenter.sh/do-not-disrupt"]);
    assert_eq!(
        (status.allocatable.get("cpu"), status.allocatable.get("pods"), status.allocatable.len()),
        (7920, 110, 2)
    );
    assert_eq!((status.created.0, status.ready_changed), (1_000_000_000, Some(UnixNanos(3_000_000_000))));
}

#[test]
fn a_budget_with_an_outdated_status_allows_nothing() {
    let allowed = |observed: i64| {
        let budget = json!({ "metadata": { "generation": 2 }, "spec": { "selector": {} },
                             "status": { "observedGeneration": observed, "disruptionsAllowed": 3 } });
        match observe::budget(&object(budget)) {
            Some(Observation::Budget(_, Some(budget))) => budget.disruptions_allowed,
            other => panic!("{other:?}"),
        }
    };
    assert_eq!((allowed(1), allowed(2)), (0, 3));
}

#[test]
fn a_volume_is_limited_by_its_affinity_or_else_its_zone_label() {
    let limits = |volume: Value| match observe::volume(&object(volume)) {
        Some(Observation::Volume(_, Some(volume))) => terms(volume.node_terms.as_ref()),
        other => panic!("{other:?}"),
    };
    let labels = json!({ "labels": { "failure-domain.beta.kubernetes.io/zone": "a__b" } });
    assert_eq!(limits(json!({ "metadata": labels })), ["topology.kubernetes.io/zone In a,b"]);
    let affinity = json!({ "nodeAffinity": { "required": { "nodeSelectorTerms": [
        { "matchExpressions": [{ "key": "rack", "operator": "In", "values": ["r1"] }] }] } } });
    assert_eq!(limits(json!({ "metadata": labels, "spec": affinity })), ["rack In r1"]);
    assert!(limits(json!({})).is_empty());
}

#[test]
fn claims_and_classes_say_how_a_volume_is_bound() {
    let observed = observe::claim(&object(json!({ "spec": { "storageClassName": "", "volumeName": "pv" } })));
    let Some(Observation::Claim(_, Some(claim))) = observed else { panic!("{observed:?}") };
    assert_eq!((claim.volume.as_deref(), claim.storage_class), (Some("pv"), None));
    let observed = observe::storage_class(&object(json!({
        "provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer",
        "allowedTopologies": [{ "matchLabelExpressions": [{ "key": "zone", "values": ["a"] }] }],
    })));
    let Some(Observation::StorageClass(_, Some(class))) = observed else { panic!("{observed:?}") };
    assert!(class.waits_for_consumer && !class.provisions);
    assert_eq!(terms(class.node_terms.as_ref()), ["zone In a"]);
}

#[test]
fn a_quota_leaves_its_limit_less_what_is_used_unless_it_has_scopes() {
    let hard =
        json!({"requests.cpu": "4", "cpu": "8", "count/pods": "3", "limits.memory": "1Gi", "secrets": "1"});
    let status = json!({"used": {"requests.cpu": "1500m", "cpu": "1500m", "count/pods": "5"}});
    let mut quota =
        json!({"metadata": {"namespace": "ns", "name": "team"}, "spec": {"hard": hard}, "status": status});
    let left = |quota: &_| match observe::optional("ResourceQuota", quota).unwrap() {
        Some(Observation::ResourceQuota(_, left)) => left,
        other => panic!("{other:?}"),
    };
    assert_eq!(left(&quota), Some([("cpu".to_owned(), 2500), ("pods".to_owned(), 0)].into()));
    quota["spec"]["scopes"] = json!(["BestEffort"]);
    assert_eq!(left(&quota), None);
}
