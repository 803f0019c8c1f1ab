//! Says in a Lease whether the provider could serve each NodePool, so that `bigfleet migrate take-over` can check that first. It also
//! has what each pool costs, which the operator reports.

use std::collections::BTreeMap;

use bigfleet_catalogue::karpenter::{NodePool, PoolReport, REPORT_ANNOTATION, REPORT_LEASE};
use bigfleet_types::NanoDollars;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::{Cluster, View};
use crate::api::{Api, text};

/// Three renewals.
const DURATION_SECONDS: u32 = 90;

impl View {
    /// Changes whenever the report should be written before its next renewal.
    pub(super) fn report_version(&self) -> Value {
        let of_pool = |(name, pool): (&String, &Value)| {
            let class = self
                .classes
                .get(name)
                .map(|class| class.as_ref().ok().map(|class| &class["metadata"]["resourceVersion"]));
            json!([
                pool["metadata"]["uid"],
                pool["metadata"]["generation"],
                pool["metadata"]["annotations"],
                class
            ])
        };
        json!([Vec::from_iter(self.pools.iter().map(of_pool)), self.learned.market.is_some()])
    }
}

impl Cluster {
    pub(crate) fn report_on(&self, view: &View, pool: NodePool<'_>) -> PoolReport {
        let (name, metadata, recipe) = (pool.name(), &pool.object()["metadata"], self.recipe(view, pool));
        let class = view.classes.get(name).and_then(|class| class.as_ref().err().cloned());
        // The catalogue has the result for a pool that is served already.
        let types = || self.check(pool, view).err().and_then(|_| recipe.types().err());
        let problem =
            view.denial.clone().or(class).or_else(types).or_else(|| self.unadoptable(view, name, &recipe));
        let mut warnings = view.warnings(name, &recipe);
        warnings.extend(recipe.is_in_china().then(|| {
            format!("Karpenter's prices for NodePool {name} are in yuan, and BigFleet shows them as dollars; give limits and evictionCost in yuan too")
        }));
        let (uid, generation) =
            (text(&metadata["uid"]).to_owned(), metadata["generation"].as_i64().unwrap_or(0));
        let launched = view.claims_of(name).map(|(_, claim)| claim).filter(|claim| claim.is_launched());
        let prices =
            launched.map(|claim| NanoDollars::from_dollars(recipe.offering_of(claim)?.price_per_hour));
        let nano_dollars_per_hour = prices.map(|price| price.map(NanoDollars::nano)).sum();
        PoolReport { uid, generation, nano_dollars_per_hour, problems: Vec::from_iter(problem), warnings }
    }

    /// No decision depends on the report, so a failure is just logged.
    pub(super) async fn write_report(&self, api: &Api) {
        let reports = {
            let view = self.view.lock();
            let read = view.pools.iter().filter(|(name, _)| view.classes.contains_key(*name));
            json!(BTreeMap::from_iter(
                read.map(|(name, pool)| (name, self.report_on(&view, NodePool::new(pool))))
            ))
        };
        let lease = json!({
            "apiVersion": "coordination.k8s.io/v1",
            "kind": "Lease",
            "metadata": {"name": REPORT_LEASE, "annotations": {REPORT_ANNOTATION: reports.to_string()}},
            "spec": {"holderIdentity": self.id, "renewTime": format!("{:.6}", Timestamp::now()), "leaseDurationSeconds": DURATION_SECONDS},
        });
        let path = format!(
            "/apis/coordination.k8s.io/v1/namespaces/{}/leases/{REPORT_LEASE}",
            api.karpenter.namespace
        );
        if let Err(error) = api.apply(&path, &lease).await {
            let error = error.during(&format!("create and patch the Lease {REPORT_LEASE}"));
            tracing::warn!(cluster = self.id, %error, "no further NodePool can be taken over");
        }
    }
}
