//! Who buys for each of Karpenter's NodePools, and why. It reads only the cluster, so it works while BigFleet is down.

use bigfleet_catalogue::karpenter::{FALLBACK, NodePool};
use bigfleet_kubernetes::gate;
use bigfleet_operator::placement::Gate;
use k8s_openapi::api::coordination::v1::Lease;
use serde_json::Value;

use super::{Check, Verdict};
use crate::ctl::kubectl::Kubectl;

/// Empty if the cluster has no NodePools, or they or the Leases may not be listed.
pub(super) async fn checks(kubectl: &Kubectl) -> Vec<Check> {
    let pools: Vec<Value> = kubectl.list("nodepools.karpenter.sh", &[]).await.unwrap_or_default();
    if pools.is_empty() {
        return Vec::new();
    }
    let selector = format!("--field-selector=metadata.name={}", gate::LEASE);
    let Ok(leases) = kubectl.list::<Lease>("leases", &["--all-namespaces", &selector]).await else {
        return Vec::new();
    };
    let gate = gate::read(leases.iter().min_by_key(|lease| gate::expired_age(lease)));
    let check = |pool: NodePool<'_>| {
        let (result, message) = buyer(pool, &gate);
        Check { result, target: format!("NodePool {}", pool.name()), check: "buyer", message }
    };
    pools.iter().map(NodePool::new).map(check).collect()
}

fn buyer(pool: NodePool<'_>, gate: &Result<Gate, String>) -> (Verdict, String) {
    let name = pool.name();
    let problem = gate.as_ref().ok().and_then(|gate| pool.check_takeover(&gate.cluster).err());
    let stays_held = pool.object()["metadata"]["labels"][FALLBACK] == "never";
    match (gate, problem) {
        _ if !pool.is_annotated() => (Verdict::Ok, "Karpenter buys, because it is not taken over".to_owned()),
        (_, Some(problem)) => (Verdict::Warn, problem),
        _ if pool.is_parked() => (
            Verdict::Warn,
            format!(
                "it is parked, so it gets no node while BigFleet is down; run `bigfleet migrate take-over {name}`"
            ),
        ),
        (Err(why), _) if stays_held => {
            (Verdict::Fail, format!("nothing buys, because it has {FALLBACK}=never, and {why}"))
        }
        (Err(why), _) => (Verdict::Warn, format!("Karpenter buys, because {why}")),
        (Ok(gate), _) => match gate.released.get(name) {
            Some(why) => (Verdict::Warn, format!("Karpenter buys, because {why}")),
            None if gate.held.iter().any(|held| held == name) => (Verdict::Ok, "BigFleet buys".to_owned()),
            None => (
                Verdict::Warn,
                "Karpenter buys, because the operator has not seen its takeover yet".to_owned(),
            ),
        },
    }
}
