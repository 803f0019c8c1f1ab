//! The pod lifecycle: start, readiness, exit and graceful deletion.
//!
//! The annotations `kubelet.example/starts-in`, `stops-in` and `runs-for` set a pod's durations, and with
//! `kubelet.example/crashes` it never becomes Ready.

use std::time::Duration;

use bigfleet_types::UnixNanos;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{self, ContainerStatus, Toleration};

use super::objects::{Phase, Pod, annotation};
use super::summary::Key;
use super::{Cluster, Kind, Timer};
use crate::history::Event;
use crate::time::{api_time, seconds};

/// The annotation of a pod that never becomes Ready.
pub(crate) const CRASHES: &str = "kubelet.example/crashes";

impl Cluster {
    pub(super) fn create_pod(&mut self, mut object: v1::Pod) {
        self.admit(&mut object.metadata);
        let pod = self.with_defaults(object);
        if self.exceeds_quota(&pod) {
            return;
        }
        let name = pod.name().to_owned();
        if pod.node().is_some() {
            self.timers.set(self.now.after(seconds(1)), Timer::SyncPod(name.clone()));
        }
        self.changed(Kind::Pod, &name);
        self.garbage.observe(pod.meta());
        self.pods.insert(name, pod);
        self.wake_scheduler();
    }

    /// Deletes a pod with the given grace period, or its own. By default the pod takes all of it to terminate.
    pub(crate) fn delete_pod(&mut self, name: &str, grace: Option<Duration>) {
        let Some(pod) = self.pods.get_mut(name) else { return };
        let grace = grace.unwrap_or_else(|| pod.grace());
        let end = self.now.after(grace);
        let Some(node) = pod.node().filter(|_| pod.phase != Phase::Succeeded) else {
            return self.remove_pod(name);
        };
        if pod.deletion.is_some_and(|deletion| deletion <= end) && !grace.is_zero() {
            return;
        }
        if grace < pod.grace() && self.nodes.get(node).is_some_and(|node| node.kubelet_runs) {
            self.events.push(Event::GraceCut { pod: name.to_owned(), node: node.to_owned() });
        }
        if grace.is_zero() {
            return self.remove_pod(name);
        }
        pod.deletion = Some(end);
        pod.object.metadata.deletion_timestamp = Some(api_time(end));
        pod.object.metadata.deletion_grace_period_seconds = i64::try_from(grace.as_secs()).ok();
        pod.stops = duration(pod, "stops-in").map_or(end, |time| self.now.after(time));
        self.timers.set(pod.stops, Timer::SyncPod(name.to_owned()));
        self.changed(Kind::Pod, name);
        // Terminating pods no longer count for topology spread.
        self.retry_unschedulable();
    }

    pub(super) fn remove_pod(&mut self, name: &str) {
        let Some(pod) = self.pods.remove(name) else { return };
        // A Job does not run a finished pod again when that pod is deleted with its Node.
        let is_owner = |job: &&mut Job| job.metadata.uid.as_deref() == pod.owner_uid();
        if let Some(job) = self.jobs.values_mut().find(is_owner).filter(|_| pod.phase == Phase::Succeeded) {
            *job.status.get_or_insert_default().succeeded.get_or_insert(0) += 1;
        }
        self.garbage.pod_removed(pod.uid());
        self.deleted(Kind::Pod, pod.meta());
    }

    /// The kubelet's sync of one pod. Without a kubelet, a pod neither starts nor terminates.
    pub(super) fn sync_pod(&mut self, name: &str) {
        let now = self.now;
        let Some(pod) = self.pods.get_mut(name) else { return };
        let Some(node) = pod.node().and_then(|node| self.nodes.get(node)).filter(|node| node.kubelet_runs)
        else {
            return;
        };
        if pod.deletion.is_some() && pod.stops <= now {
            return self.remove_pod(name);
        }
        if !pod.is_active() {
            return;
        }
        if pod.exits.is_some_and(|at| at <= now) {
            pod.set_phase(Phase::Succeeded);
            pod.set_ready(false, now);
            self.retry_unschedulable();
        } else if pod.phase == Phase::Pending {
            pod.set_phase(Phase::Running);
            pod.status_mut().start_time = Some(api_time(now));
            pod.ready_from = annotation(pod.meta(), CRASHES)
                .is_none()
                .then(|| now.after(duration(pod, "starts-in").unwrap_or_default()));
            let lifetime = node.pod_lifetime.filter(|_| pod.is_workload());
            pod.fails_from = pod.ready_from.zip(lifetime).map(|(at, lifetime)| at.after(lifetime));
            pod.set_ready(passes_probe(pod, now), now);
            let status = |name: &String| ContainerStatus { name: name.clone(), ..ContainerStatus::default() };
            let statuses = pod.spec().containers.iter().map(|container| status(&container.name)).collect();
            pod.status_mut().container_statuses = Some(statuses);
            pod.exits = run_time(pod).map(|time| now.after(time));
            let probes = [pod.ready_from, pod.fails_from].into_iter().flatten().filter(|at| *at > now);
            for at in pod.exits.into_iter().chain(probes) {
                self.timers.set(at, Timer::SyncPod(name.to_owned()));
            }
        } else if pod.ready == passes_probe(pod, now) {
            return;
        } else {
            pod.set_ready(!pod.ready, now);
        }
        self.changed(Kind::Pod, name);
    }

    /// Records a Kubernetes Event from BigFleet on a pod.
    pub(crate) fn record_pod_event(
        &mut self,
        name: &str,
        uid: &str,
        warning: bool,
        reason: &'static str,
        message: String,
    ) {
        if let Some(pod) = self.pods.get_mut(name).filter(|pod| warning && pod.uid() == uid) {
            pod.warned.get_or_insert(self.now);
        }
        self.events.push(Event::Told { object: name.to_owned(), warning, reason, message });
    }

    pub(crate) fn pods_on<'a>(&'a self, node: &'a str) -> impl Iterator<Item = &'a Pod> {
        let node = Some(Key::of(node));
        self.pods.values().filter(move |pod| pod.summary.node == node)
    }

    pub(super) fn pod_names_on(&self, node: &str) -> Vec<String> {
        self.pods_on(node).map(|pod| pod.name().to_owned()).collect()
    }
}

pub(super) fn tolerate(key: &str, effect: &str) -> Toleration {
    Toleration {
        key: Some(key.to_owned()),
        operator: Some("Exists".to_owned()),
        effect: Some(effect.to_owned()),
        ..Toleration::default()
    }
}

fn passes_probe(pod: &Pod, now: UnixNanos) -> bool {
    pod.ready_from.is_some_and(|at| at <= now) && pod.fails_from.is_none_or(|at| now < at)
}

fn duration(pod: &Pod, name: &str) -> Option<Duration> {
    bigfleet_types::duration::parse(annotation(pod.meta(), &format!("kubelet.example/{name}"))?).ok()
}

/// A pod whose command is `sleep N` succeeds after N seconds; without that or an annotation, it runs for ever.
fn run_time(pod: &Pod) -> Option<Duration> {
    match pod.spec().containers.first()?.command.as_deref() {
        Some([program, time]) if program == "sleep" => time.parse().ok().map(seconds),
        _ => duration(pod, "runs-for"),
    }
}
