//! Checks that BigFleet could serve some NodePools, before they are taken over. The operator and the provider each keep their
//! state in a Lease.

use std::time::Duration;

use anyhow::Result;
use bigfleet_catalogue::karpenter::{self, NodePool, PoolReport, REPORT_LEASE};
use bigfleet_kubernetes::gate;
use bigfleet_types::keys;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::cluster::{CAPACITY_POOLS, Cluster, NODE_CLAIMS, has_condition, name};
use super::handover::{PAUSE, is_counterpart, required};
use super::report::say_all;

/// How long programs that have just been installed may take to connect.
const STARTS_WITHIN: Duration = Duration::from_secs(90);

#[derive(Default)]
pub(super) struct Findings {
    /// The operator's id for the cluster.
    pub(super) cluster_id: Option<String>,
    pub(super) problems: Vec<String>,
    pub(super) warnings: Vec<String>,
}

/// Checks the installation and the pools. It waits for an installation that is not ready, for at most `timeout`.
pub(super) async fn run(cluster: &Cluster, pools: &[NodePool<'_>], timeout: Duration) -> Result<Findings> {
    let mut findings = Findings::default();
    let Some(existing) = cluster.list(CAPACITY_POOLS, "").await? else {
        findings
            .problems
            .push("the cluster has no CapacityPool definition; install BigFleet's operator first".to_owned());
        return Ok(findings);
    };
    findings.problems.extend(existing.iter().filter_map(|other| conflict(other, pools)));
    for pool in pools {
        findings.problems.extend(of_node_pool(cluster, *pool).await?);
    }
    let patience = if findings.problems.is_empty() { timeout.min(STARTS_WITHIN) } else { Duration::ZERO };
    let (began, mut is_told) = (Instant::now(), false);
    loop {
        match findings.read_installation(cluster, pools).await? {
            Ok(()) => return Ok(findings),
            Err(why) if began.elapsed() >= patience => {
                findings.problems.push(why);
                return Ok(findings);
            }
            Err(why) if began.elapsed() >= 2 * PAUSE && !std::mem::replace(&mut is_told, true) => {
                say_all([format!("Waiting for up to {} s, because {why}.", patience.as_secs())]);
            }
            Err(_) => {}
        }
        sleep(PAUSE).await;
    }
}

impl Findings {
    /// Adds what the provider says about the pools. The inner error is what is not ready yet.
    async fn read_installation(
        &mut self,
        cluster: &Cluster,
        pools: &[NodePool<'_>],
    ) -> Result<Result<(), String>> {
        let (of_operator, of_provider) =
            (cluster.lease(gate::LEASE).await?, cluster.lease(REPORT_LEASE).await?);
        let mut read = || {
            let gate = gate::read(of_operator.as_ref())?;
            let id = self.cluster_id.insert(gate.cluster);
            gate.problem.map_or(Ok(()), Err)?;
            let lease = of_provider.as_ref().filter(|lease| gate::expired_age(lease).is_none()).ok_or_else(|| {
                format!(
                    "the provider does not serve this cluster: it has not renewed the Lease {REPORT_LEASE}; check that it runs, \
                     is of this release and knows the cluster, and see its log"
                )
            })?;
            let holder =
                lease.spec.as_ref().and_then(|spec| spec.holder_identity.as_deref()).unwrap_or_default();
            if holder != id {
                return Err(format!(
                    "the provider knows this cluster as {holder}, and the operator as {id}; correct one"
                ));
            }
            let mut all = gate::pool_reports(lease);
            let report = |pool: &NodePool<'_>| {
                let metadata = &pool.object()["metadata"];
                let is_current = |one: &PoolReport| {
                    metadata["uid"] == one.uid && metadata["generation"].as_i64() <= Some(one.generation)
                };
                all.remove(pool.name())
                    .filter(is_current)
                    .ok_or_else(|| format!("the provider has not read NodePool {}; see its log", pool.name()))
            };
            for report in pools.iter().map(report).collect::<Result<Vec<_>, _>>()? {
                self.problems.extend(report.problems);
                self.warnings.extend(report.warnings);
            }
            Ok(())
        };
        Ok(read())
    }
}

/// Why a CapacityPool that exists is in the way.
fn conflict(pool: &Value, chosen: &[NodePool<'_>]) -> Option<String> {
    let (name, [class, provider]) = (name(pool), [keys::NODE_CLASS, keys::PROVIDER]);
    if chosen.iter().any(|one| one.name() == name) {
        // One without requirements only adds settings.
        let is_other = !is_counterpart(pool) && !pool["spec"]["template"]["spec"]["requirements"].is_null();
        return is_other.then(|| {
            format!("a CapacityPool {name} exists, and is not that of the NodePool; delete it first")
        });
    }
    [class, provider].iter().all(|key| required(pool, key).is_none()).then(|| {
        format!("the CapacityPool {name} would buy the machines of any NodePool; delete it, or make it require {class} or {provider}")
    })
}

async fn of_node_pool(cluster: &Cluster, pool: NodePool<'_>) -> Result<Option<String>> {
    if let Some(why) = karpenter::why_unready(pool.object()) {
        return Ok(Some(format!("NodePool {} is not Ready ({why}); fix that first", pool.name())));
    }
    let claims = cluster.list(NODE_CLAIMS, &format!("{}={}", keys::POOL_KARPENTER, pool.name())).await?;
    let is_disrupted = |claim: &&Value| {
        has_condition(claim, "DisruptionReason") && claim["metadata"]["deletionTimestamp"].is_null()
    };
    let claim = claims.iter().flatten().find(is_disrupted);
    Ok(claim
        .map(|claim| format!("Karpenter is replacing the NodeClaim {}; try again in a minute", name(claim))))
}
