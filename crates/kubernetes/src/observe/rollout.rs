//! Whether a Deployment can be restarted without losing its only pod.

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

/// Why a restart would stop the old pod before the new one is Ready, or disturb someone else's rollout.
#[must_use]
pub fn restart_obstacle(deployment: &Deployment) -> Option<&'static str> {
    let (spec, status) = (&deployment.spec, deployment.status.as_ref());
    let strategy = spec.strategy.as_ref();
    let rolling = strategy.and_then(|strategy| strategy.rolling_update.as_ref());
    // Of one replica, a percentage rounds up for the surge, and down for the unavailable pods.
    let amount = |value: Option<&IntOrString>, whole: i32| match value {
        None => 25 >= whole,
        Some(IntOrString::Int(count)) => *count > 0,
        Some(IntOrString::String(text)) => {
            text.trim_end_matches('%').parse().is_ok_and(|percent: i32| percent >= whole)
        }
    };
    let surges = amount(rolling.and_then(|one| one.max_surge.as_ref()), 1);
    let stops_first = amount(rolling.and_then(|one| one.max_unavailable.as_ref()), 100);
    if spec.replicas.unwrap_or(1) != 1 {
        Some("it does not have exactly one replica")
    } else if spec.paused == Some(true) {
        Some("it is paused")
    } else if strategy.and_then(|one| one.type_.as_deref()) == Some("Recreate") || stops_first || !surges {
        Some("its strategy stops the old pod first")
    } else {
        let is_rolling = status.is_some_and(|status| {
            status.observed_generation < deployment.metadata.generation
                || status.updated_replicas < status.replicas
        });
        is_rolling.then_some("it is in a rollout")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn only_a_deployment_that_starts_the_new_pod_first_is_restarted() {
        let may_restart = |fields: Value| {
            let deployment = serde_json::from_value(
                json!({"metadata": {"generation": 2}, "spec": fields[0], "status": fields[1]}),
            );
            restart_obstacle(&deployment.unwrap()).is_none()
        };
        let rolling = |surge: Value, unavailable: Value| json!([{"strategy": {"rollingUpdate": {"maxSurge": surge, "maxUnavailable": unavailable}}}]);
        assert!(may_restart(json!([{}, {"observedGeneration": 2, "replicas": 1, "updatedReplicas": 1}])));
        assert!(may_restart(rolling(json!(1), json!("99%"))));
        for refused in [
            rolling(json!(1), json!(1)),
            rolling(json!("25%"), json!("100%")),
            rolling(json!(0), json!("25%")),
            json!([{"strategy": {"type": "Recreate"}}]),
            json!([{"paused": true}]),
            json!([{"replicas": 2}]),
            json!([{}, {"observedGeneration": 1}]),
            json!([{}, {"observedGeneration": 2, "replicas": 2, "updatedReplicas": 1}]),
        ] {
            assert!(!may_restart(refused.clone()), "{refused}");
        }
    }
}
