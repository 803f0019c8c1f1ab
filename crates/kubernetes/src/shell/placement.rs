//! The shell's side of placement: watches of everything that affects scheduling, and placement's writes.
//!
//! None of these watches starts until all of them have their RBAC permissions, so an operator that waits for one
//! lists nothing in vain.

mod karpenter;
mod kinds;
mod lean_pod;
mod new_cluster;
mod node_patch;
mod optional;
mod pod_events;
mod progress;
mod restart;
mod rights;
mod saved_state;
mod status;
mod toleration;
mod watch;

use std::sync::Arc;

use bigfleet_operator::io::WriteError;
use bigfleet_operator::placement::{Effect, Observation};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use k8s_openapi::api::apps::v1::{DaemonSet, ReplicaSet, StatefulSet};
use k8s_openapi::api::core::v1::{Namespace, PersistentVolume, PersistentVolumeClaim, Pod};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::api::storage::v1::StorageClass;

use self::karpenter::GateWriter;
use self::kinds::Watched;
pub(super) use self::new_cluster::has_machines;
use self::pod_events::PodEvents;
use self::progress::{Progress, Stage};
use self::saved_state::StateWriter;
use self::status::StatusWriter;
use self::toleration::TolerationWriter;
use super::Inner;
use super::sink::Sink;
use crate::disruption_file::DisruptionFile;

/// The tasks that carry out queued effects. Dropping this ends them.
pub(super) struct Writers {
    pod_events: PodEvents,
    gate: GateWriter,
    state: StateWriter,
    status: StatusWriter,
    tolerations: TolerationWriter,
}

impl Writers {
    pub(super) fn start(inner: &Arc<Inner>) -> Self {
        Self {
            pod_events: PodEvents::start(inner),
            gate: GateWriter::start(inner),
            state: StateWriter::start(inner),
            status: StatusWriter::default(),
            tolerations: TolerationWriter::default(),
        }
    }

    pub(super) async fn apply(&self, inner: &Arc<Inner>, effect: Effect) -> Result<(), WriteError> {
        match effect {
            Effect::PodEvent(event) => self.pod_events.enqueue(inner, "Pod", &event),
            Effect::ReservationEvent(kind, event) => self.pod_events.enqueue(inner, kind, &event),
            Effect::SetStatus(_, object) => self.status.write(inner, &object).await,
            Effect::SetPoolStatus(name, status) => self.status.write_pool(inner, &name, &status).await,
            Effect::Tolerate(toleration) => self.tolerations.write(inner, &toleration).await,
            Effect::PatchNode(patch) => node_patch::apply(inner, &patch).await,
            Effect::RestartDeployment(deployment) => restart::apply(inner, &deployment).await,
            Effect::UndoRestart(deployment) => restart::undo(inner, &deployment).await,
            Effect::EvictDaemon(pod) => {
                super::write::evict(inner, &pod.uid, &pod.namespace, &pod.name, None).await
            }
            Effect::WritePool(write) => karpenter::write_pool(inner, *write).await,
            Effect::RenewGate(gate) => {
                self.gate.renew(*gate);
                Ok(())
            }
            Effect::SaveState(text) => {
                self.state.save(text);
                Ok(())
            }
        }
    }
}

/// The watches that only placement needs. A cluster that `has_machines` gets no default pool.
pub(super) fn watches(inner: &Arc<Inner>, sink: &Sink, has_machines: bool) -> Vec<BoxFuture<'static, ()>> {
    let progress = Progress::new(inner);
    let mut watches = vec![
        follow::<Pod>(inner, &progress, sink),
        follow::<DaemonSet>(inner, &progress, sink),
        follow::<ReplicaSet>(inner, &progress, sink),
        follow::<StatefulSet>(inner, &progress, sink),
        follow::<PodDisruptionBudget>(inner, &progress, sink),
        follow::<PersistentVolumeClaim>(inner, &progress, sink),
        follow::<PersistentVolume>(inner, &progress, sink),
        follow::<StorageClass>(inner, &progress, sink),
        follow::<Namespace>(inner, &progress, sink),
    ];
    let default_pool = inner.options.default_pool.clone().filter(|_| !has_machines);
    watches.extend(optional::watches(inner, &progress, sink, default_pool));
    watches.push(progress.report(Arc::clone(inner), sink.clone()).map(drop).boxed());
    watches.push(reload_pod_demand(Arc::clone(inner)).boxed());
    let file = inner.options.disruption_file.clone();
    watches.extend(file.map(|file| reload_disruption_file(file, sink.clone()).boxed()));
    watches
}

fn follow<K: Watched>(inner: &Arc<Inner>, progress: &Progress, sink: &Sink) -> BoxFuture<'static, ()> {
    progress.set(inner, K::KIND, Stage::Checking);
    watch::follow::<K>(Arc::clone(inner), progress.clone(), sink.clone()).map(drop).boxed()
}

/// Publishes each change of the penalty defaults. It never returns.
async fn reload_pod_demand(inner: Arc<Inner>) {
    let demand = inner.pod_demand.borrow().clone();
    let Some(mut demand) = demand else { return std::future::pending().await };
    loop {
        demand.reloaded().await;
        inner.pod_demand.send_replace(Some(demand.clone()));
    }
}

/// Sends each change of the file, until the operator stops.
async fn reload_disruption_file(mut file: DisruptionFile, sink: Sink) {
    while sink.send(Observation::DisruptionFile(file.changed().await)).await.is_ok() {}
}
