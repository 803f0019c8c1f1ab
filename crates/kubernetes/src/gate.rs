//! The Lease of the gate, an admission policy that keeps Karpenter from buying for the NodePools that BigFleet holds.
//!
//! The API server compares the Lease's time with that of each new NodeClaim. So the gate opens by itself when the renewals stop.

use std::collections::BTreeMap;

use bigfleet_catalogue::karpenter::{PoolReport, REPORT_ANNOTATION, REPORT_LEASE};
use bigfleet_operator::placement::{Gate, NodePoolPrices};
use bigfleet_types::{NanoDollars, keys};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::api::{ListParams, Patch, PatchParams, PostParams};
use kube::{Api, Client};
use serde_json::json;

use crate::api_error::describe;
use crate::crd::OPERATOR;

/// The name of the Lease, in the operator's namespace.
pub const LEASE: &str = "bigfleet-gate";
/// The annotation that the policy reads: the names of the held NodePools, separated by commas.
const HELD: &str = "bigfleet.lucy.sh/held-pools";
/// The annotation with the whole [`Gate`] in JSON.
const STATUS: &str = "bigfleet.lucy.sh/status";
const DURATION_SECONDS: i32 = 45;
/// The start of the policy's message.
const REFUSAL: &str = "BigFleet is buying";
const NOT_IN_FORCE: &str = "the admission policy bigfleet-gate is not in force; check that it and its binding exist, as the \
                            operator's chart or deploy/rbac/operator-karpenter.yaml has them, and that the clocks of the \
                            operator and the API server agree";

/// The age of a Lease that has expired, by this machine's clock. `None` while it is fresh.
#[must_use]
pub fn expired_age(lease: &Lease) -> Option<SignedDuration> {
    let spec = lease.spec.clone().unwrap_or_default();
    let age = Timestamp::now().duration_since(spec.renew_time.map(|time| time.0).unwrap_or_default());
    (age.as_secs() > spec.lease_duration_seconds.unwrap_or(0).into()).then_some(age)
}

/// Reads the gate from its Lease.
///
/// # Errors
/// There is no Lease, or it has expired, so that Karpenter buys for all NodePools. The text says what to do.
pub fn read(lease: Option<&Lease>) -> Result<Gate, String> {
    let remedy = "check that the operator runs, is of this release, and may list NodePools";
    let lease = lease.ok_or_else(|| format!("the operator has not written the Lease {LEASE}; {remedy}"))?;
    if let Some(age) = expired_age(lease) {
        return Err(format!(
            "the operator has not renewed the Lease {LEASE} for {} s; {remedy}",
            age.as_secs()
        ));
    }
    let status = lease.metadata.annotations.as_ref().and_then(|all| all.get(STATUS));
    serde_json::from_str(status.map_or("", String::as_str)).map_err(|error| {
        format!("the annotation {STATUS} of the Lease {LEASE} cannot be read ({error}); {remedy}")
    })
}

/// Stores the gate. With `broken`, readers are told that Karpenter buys for this reason.
///
/// # Errors
/// The Lease cannot be written.
pub(crate) async fn renew(client: &Client, gate: &Gate, broken: Option<&str>) -> Result<(), String> {
    let mut status = gate.clone();
    if let Some(why) = broken {
        status.released.extend(status.held.drain(..).map(|name| (name, why.to_owned())));
        status.problem.get_or_insert_with(|| why.to_owned());
    }
    let lease = json!({
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": {"name": LEASE, "annotations": {HELD: gate.held.join(","), STATUS: json!(status).to_string()}},
        "spec": {"renewTime": format!("{:.6}", Timestamp::now()), "leaseDurationSeconds": DURATION_SECONDS},
    });
    let api = Api::<Lease>::default_namespaced(client.clone());
    let result = api.patch(LEASE, &PatchParams::apply(OPERATOR).force(), &Patch::Apply(lease)).await;
    result
        .map(drop)
        .map_err(|error| format!("the operator cannot renew the Lease {LEASE} ({})", describe(&error)))
}

/// Checks that the gate works, without the right to create NodeClaims: while the Lease is fresh, the policy also refuses a new
/// Lease with Karpenter's label. The request is a dry run.
///
/// # Errors
/// The policy is missing or broken, the clocks disagree, or the request has failed.
pub(crate) async fn probe(client: &Client) -> Result<(), String> {
    let mut lease = Lease::default();
    lease.metadata.name = Some(format!("{LEASE}-probe"));
    lease.metadata.labels = Some([(keys::POOL_KARPENTER.to_owned(), "probe".to_owned())].into());
    let params = PostParams { dry_run: true, ..PostParams::default() };
    match Api::<Lease>::default_namespaced(client.clone()).create(&params, &lease).await {
        Err(kube::Error::Api(status)) if status.message.contains(REFUSAL) => Ok(()),
        Err(error) => Err(format!("the operator cannot test the admission policy ({})", describe(&error))),
        Ok(_) => Err(NOT_IN_FORCE.to_owned()),
    }
}

/// What the provider's Lease says about the NodePools. Empty if it has expired or cannot be read.
pub(crate) async fn node_pool_prices(client: &Client) -> NodePoolPrices {
    let params = ListParams::default().fields(&format!("metadata.name={REPORT_LEASE}"));
    let leases = Api::<Lease>::all(client.clone()).list(&params).await;
    let lease = leases.into_iter().flatten().find(|lease| expired_age(lease).is_none());
    let price = |(name, report): (String, PoolReport)| {
        Some((name, NanoDollars::from_nano(report.nano_dollars_per_hour?.max(0))))
    };
    lease.iter().flat_map(pool_reports).filter_map(price).collect()
}

/// The reports in the provider's Lease, by NodePool.
#[must_use]
pub fn pool_reports(lease: &Lease) -> BTreeMap<String, PoolReport> {
    let text = lease.metadata.annotations.as_ref().and_then(|all| all.get(REPORT_ANNOTATION));
    text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}
