//! The pod lifecycle: admission, start, exit and graceful deletion.

use std::time::Duration;

use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{self, ContainerStatus, Taint, Toleration};

use super::matching::toleration_for;
use super::nodes::{NOT_READY, UNREACHABLE};
use super::objects::{Phase, Pod};
use super::{Cluster, Kind, Timer};
use crate::history::Event;
use crate::time::{api_time, seconds};

impl Cluster {
    /// A pod with the defaults that the API server and its admission plug-ins set.
    pub(super) fn with_defaults(&self, mut object: v1::Pod) -> Pod {
        let spec = object.spec.get_or_insert_default();
        spec.termination_grace_period_seconds.get_or_insert(30);
        let class = spec.priority_class_name.as_ref().and_then(|name| self.priorities.get(name));
        spec.priority = Some(class.copied().unwrap_or(0));
        for resources in spec.containers.iter_mut().filter_map(|container| container.resources.as_mut()) {
            for (name, limit) in resources.limits.iter().flatten() {
                resources
                    .requests
                    .get_or_insert_default()
                    .entry(name.clone())
                    .or_insert_with(|| limit.clone());
            }
        }
        for key in [NOT_READY, UNREACHABLE] {
            let taint = Taint { key: key.to_owned(), effect: "NoExecute".to_owned(), ..Taint::default() };
            if toleration_for(spec, &taint).is_none() {
                let toleration = Toleration { toleration_seconds: Some(300), ..tolerate(key, "NoExecute") };
                spec.tolerations.get_or_insert_default().push(toleration);
            }
        }
        let mut pod = Pod::new(object, self.now, self.serial);
        pod.set_phase(Phase::Pending);
        pod
    }

    pub(super) fn create_pod(&mut self, mut object: v1::Pod) {
        self.admit(&mut object.metadata);
        let pod = self.with_defaults(object);
        let name = pod.name().to_owned();
        if pod.node().is_some() {
            self.timers.set(self.now.after(seconds(1)), Timer::SyncPod(name.clone()));
        }
        self.changed(Kind::Pod, &name);
        self.pods.insert(name, pod);
        self.wake_scheduler();
    }

    /// Deletes a pod with the given grace period, or its own. The pod takes all of it to terminate.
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
        self.timers.set(end, Timer::SyncPod(name.to_owned()));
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
        self.deleted(Kind::Pod, pod.meta());
    }

    /// The kubelet's sync of one pod. Without a kubelet, a pod neither starts nor terminates.
    pub(super) fn sync_pod(&mut self, name: &str) {
        let now = self.now;
        let Some(pod) = self.pods.get_mut(name) else { return };
        if !pod.node().and_then(|node| self.nodes.get(node)).is_some_and(|node| node.kubelet_runs) {
            return;
        }
        if pod.deletion.is_some_and(|end| end <= now) {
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
            pod.set_ready(true, now);
            let status = |name: &String| ContainerStatus { name: name.clone(), ..ContainerStatus::default() };
            let statuses = pod.spec().containers.iter().map(|container| status(&container.name)).collect();
            pod.status_mut().container_statuses = Some(statuses);
            pod.exits = run_time(pod).map(|time| now.after(time));
            if let Some(at) = pod.exits {
                self.timers.set(at, Timer::SyncPod(name.to_owned()));
            }
        } else if pod.ready {
            return;
        } else {
            pod.set_ready(true, now);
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
        self.pods.values().filter(move |pod| pod.node() == Some(node))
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

/// A pod whose command is `sleep N` succeeds after N seconds; any other runs for ever.
fn run_time(pod: &Pod) -> Option<Duration> {
    match pod.spec().containers.first()?.command.as_deref()? {
        [program, time] if program == "sleep" => time.parse().ok().map(seconds),
        _ => None,
    }
}
