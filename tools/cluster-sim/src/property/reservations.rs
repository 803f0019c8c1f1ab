//! Adds devices, attach limits, ProvisioningRequests and headroom to a scenario, and counts the room that
//! the last two ask for.

use serde_json::{Value, json};

use super::scenario::{Scenario, Step};
use super::{Rule, Violation};
use crate::class::MachineClass;
use crate::kube::Cluster;
use crate::kube::amounts::milli;
use crate::kube::filter::{NodeView, View};
use crate::kube::others::has_condition;
use crate::time::Rng;
use crate::workload::Workload;

/// A cluster has at most this one buffer. Its pods request only CPU, as do those of requests, so their room can be
/// counted exactly.
const BUFFER: &str = "spare";

impl Scenario {
    pub(super) fn add_reservations(&mut self, rng: &mut Rng) {
        self.add_claims(rng, 3);
    }

    /// Only devices and attach limits, which need no setting.
    pub(super) fn add_devices(&mut self, rng: &mut Rng) {
        self.add_claims(rng, 1);
    }

    /// Adds the first `features` of a workload with devices, a ProvisioningRequest and a buffer.
    fn add_claims(&mut self, rng: &mut Rng, features: u32) {
        let fleet = &mut self.settings.fleet;
        for (model, gpus, price) in [("a100", 2, 4.0), ("h100", 4, 9.0)] {
            let (zones, reserved) = (fleet[0].zones.clone(), fleet[0].reserved.clone());
            fleet.push(MachineClass {
                zones,
                reserved,
                ..MachineClass::new(model, 6, "16", "64Gi", price).with_gpus(gpus, model)
            });
        }
        let limit = rng.range(2..=4);
        *fleet = fleet.drain(..).map(|class| class.with_attach_limit(limit)).collect();
        for feature in 0..features {
            let cluster = rng.index(self.settings.clusters);
            let apply = |objects: Vec<Value>| {
                Vec::from_iter(objects.into_iter().map(|one| Step::Manifest(cluster, one)))
            };
            let (first, then) = match feature {
                0 => {
                    let pods = Workload::deployment("train", rng.range(2..=6), "1")
                        .claim_gpus(rng.range(1..=2), rng.pick(&[None, Some("h100")]));
                    (
                        vec![Step::Apply(cluster, pods)],
                        Step::Kubectl(cluster, "scale deployment train --replicas=2".to_owned()),
                    )
                }
                1 => {
                    let job = Workload::job("batch", rng.pick(&[2, 5, 9, 400]), rng.pick(&["3", "7"]), 100);
                    let class = rng.pick(&[
                        "best-effort-atomic-scale-up",
                        "best-effort-atomic-scale-up",
                        "check-capacity",
                    ]);
                    let request = Workload::provisioning_request(
                        class,
                        std::slice::from_ref(&job),
                        &json!({"noRetry": "true"}),
                    );
                    (apply(request), Step::Consume(cluster, job.consume("batch")))
                }
                _ => {
                    let buffer =
                        Workload::deployment(BUFFER, rng.range(1..=8), rng.pick(&["500m", "3"])).buffer();
                    (apply(buffer), Step::Kubectl(cluster, format!("delete capacitybuffer {BUFFER}")))
                }
            };
            let at = rng.index(self.steps.len());
            if rng.percent(60) {
                let later = at + rng.index(self.steps.len() - at);
                self.steps.splice(later..later, [Step::Wait(rng.range(20..=200)), then]);
            }
            self.steps.splice(at..at, first);
        }
    }
}

/// Equal pods for which room is reserved.
#[derive(Debug, Clone, Copy)]
pub(super) struct Room {
    pub(super) pods: i64,
    milli_cpu: i64,
}

impl Room {
    fn of(cluster: &Cluster, template: &str, pods: &Value) -> Option<Self> {
        let container = &cluster.other("PodTemplate", template)?["template"]["spec"]["containers"][0];
        Some(Self {
            pods: pods.as_i64()?,
            milli_cpu: milli(container["resources"]["requests"]["cpu"].as_str()?),
        })
    }

    pub(super) fn of_buffer(cluster: &Cluster) -> Option<Self> {
        Self::of(cluster, BUFFER, &cluster.other("CapacityBuffer", BUFFER)?["spec"]["replicas"])
    }

    /// `None` once the request has ended.
    pub(super) fn of_request(cluster: &Cluster) -> Option<Self> {
        let (name, request) = cluster
            .others_of("ProvisioningRequest")
            .find(|(_, one)| !has_condition(one, "Failed") && !has_condition(one, "BookingExpired"))?;
        Self::of(cluster, name, &request["spec"]["podSets"][0]["count"])
    }

    /// How many of the pods a node takes once its terminating pods are gone.
    pub(super) fn on(self, cluster: &Cluster, view: &NodeView<'_>) -> i64 {
        let is_open = !view.node.is_cordoned()
            && view.node.taints().iter().all(|taint| taint.effect == "PreferNoSchedule");
        let leaving = view.pods.iter().filter(|pod| pod.deletion.is_some() && !pod.is_overdue(cluster.now));
        let slots = view.free.pod_slots() + leaving.clone().map(|_| 1).sum::<i64>();
        let free = view.free.cpu + leaving.map(|pod| pod.requests.cpu).sum::<i64>();
        if is_open { (free / self.milli_cpu).min(slots).max(0) } else { 0 }
    }

    /// The most millicores and pod slots that these pods can take on a node.
    pub(super) fn most_on(self, cluster: &Cluster, view: &NodeView<'_>) -> (i64, i64) {
        let pods = self.on(cluster, view).min(self.pods);
        (pods * self.milli_cpu, pods)
    }

    /// For how many more pods than these the cluster has room; negative if it lacks room.
    pub(super) fn surplus(self, cluster: &Cluster) -> i64 {
        View::of(cluster).nodes.iter().map(|node| self.on(cluster, node)).sum::<i64>() - self.pods
    }
}

/// Checks a request at the moment when it is called provisioned.
pub(super) fn check_provisioned(cluster: &Cluster) -> Result<(), Violation> {
    // The operator takes a terminating pod for stuck only 30 s after its grace period.
    let mut ends = cluster.pods.values().filter_map(|pod| pod.deletion);
    let is_late = ends.any(|end| end < cluster.now && cluster.now.since(end).as_secs() < 35);
    let surplus = Room::of_request(cluster).map_or(0, |room| room.surplus(cluster));
    let excuses = [(is_late, "a pod has just overrun its grace period")];
    Rule::PodsRun.require("a provisioned request has room", surplus >= 0, &excuses, || {
        format!("a provisioned request lacks room for {} pods", -surplus)
    })
}
