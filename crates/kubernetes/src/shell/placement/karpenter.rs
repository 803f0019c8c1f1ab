//! The writes beside Karpenter: the gate's Lease, and the CapacityPools that follow NodePools.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_operator::io::WriteError;
use bigfleet_operator::placement::{FOLLOWED, Gate, Observation, PoolWrite};
use kube::api::{ApiResource, DeleteParams, DynamicObject, PostParams, Preconditions};
use kube::{Api, Client, ResourceExt as _};
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use super::optional::CapacityPool;
use crate::crd::OPERATOR;
use crate::gate;
use crate::shell::write::write_error;
use crate::shell::{Inner, lock};

/// The API server takes a moment to see a renewal, and a single request may fail. So only this many failures in a row count.
const ATTEMPTS: u32 = 4;
const PAUSE: Duration = Duration::from_millis(500);

/// Renews the gate when placement asks for it, so that the gate opens if placement hangs.
pub(super) struct GateWriter {
    wanted: watch::Sender<Gate>,
    _task: AbortOnDropHandle<()>,
}

impl GateWriter {
    pub(super) fn start(inner: &Arc<Inner>) -> Self {
        let (wanted, renewals) = watch::channel(Gate::default());
        Self { wanted, _task: AbortOnDropHandle::new(tokio::spawn(renew_each(Arc::clone(inner), renewals))) }
    }

    pub(super) fn renew(&self, gate: Gate) {
        self.wanted.send_replace(gate);
    }
}

async fn renew_each(inner: Arc<Inner>, mut renewals: watch::Receiver<Gate>) {
    let mut broken = None;
    while renewals.changed().await.is_ok() && inner.check_leading().is_ok() {
        let gate = renewals.borrow_and_update().clone();
        // Until the first probe has succeeded, a takeover must not be told that the gate works.
        let known =
            broken.clone().unwrap_or_else(|| Some("the operator is testing its admission policy".to_owned()));
        let result = renew_and_probe(&inner.client, &gate, known.as_deref()).await;
        let problem = result.as_ref().err().cloned();
        if problem != known {
            // The next renewal repeats this.
            let _ = gate::renew(&inner.client, &gate, problem.as_deref()).await;
            match &problem {
                Some(why) if gate.held.is_empty() => tracing::info!(why, "no NodePool can be taken over"),
                Some(why) => {
                    tracing::warn!(why, "Karpenter buys for the NodePools that BigFleet has taken over")
                }
                None => {}
            }
        }
        broken = Some(problem);
        let sink = lock(&inner.sender).clone();
        if let Some(sink) = sink {
            // It is closed only when the operator stops.
            let _ = sink.send(Observation::Gate(result.map(|()| gate.held))).await;
            let _ = sink.send(Observation::NodePoolPrices(gate::node_pool_prices(&inner.client).await)).await;
        }
    }
}

async fn renew_and_probe(client: &Client, gate: &Gate, broken: Option<&str>) -> Result<(), String> {
    let attempt = async || {
        gate::renew(client, gate, broken).await?;
        gate::probe(client).await
    };
    for _ in 1..ATTEMPTS {
        if attempt().await.is_ok() {
            return Ok(());
        }
        tokio::time::sleep(PAUSE).await;
    }
    attempt().await
}

/// Does nothing if someone has changed the pool since placement saw it.
pub(super) async fn write_pool(
    inner: &Inner,
    PoolWrite { name, before, after }: PoolWrite,
) -> Result<(), WriteError> {
    let resource = ApiResource::erase::<CapacityPool>(&());
    let api = Api::<DynamicObject>::all_with(inner.client.clone(), &resource);
    let stored = api.get_opt(&name).await.map_err(write_error)?;
    if stored.as_ref().map(|pool| &pool.data["spec"]) != before.as_ref() {
        return Ok(());
    }
    let mut pool = stored.unwrap_or_else(|| DynamicObject::new(&name, &resource));
    let Some((spec, followed)) = after else {
        let preconditions = Some(Preconditions { resource_version: pool.resource_version(), uid: None });
        let params = DeleteParams { preconditions, ..DeleteParams::default() };
        return api.delete(&name, &params).await.map(drop).map_err(write_error);
    };
    pool.data["spec"] = spec;
    pool.annotations_mut().insert(FOLLOWED.to_owned(), followed);
    let params = PostParams { field_manager: Some(OPERATOR.to_owned()), ..PostParams::default() };
    let result = match before {
        Some(_) => api.replace(&name, &params, &pool).await,
        None => api.create(&params, &pool).await,
    };
    result.map(drop).map_err(write_error)
}
