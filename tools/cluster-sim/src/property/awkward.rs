//! Makes a scenario's workloads and cluster misbehave.

use serde_json::{Value, json};

use super::preferences;
use super::scenario::{Scenario, Step};
use crate::kube::CRASHES;
use crate::mix::ZONES;
use crate::time::Rng;
use crate::workload::Workload;

/// The name of the CronJob, and the prefix of its pods' names.
pub(super) const PERIODIC: &str = "periodic";
pub(super) const STOPS_IN: &str = "kubelet.example/stops-in";
/// A duration that no scenario outlasts.
pub(super) const NEVER: &str = "1000h";

impl Scenario {
    pub(super) fn make_awkward(&mut self, rng: &mut Rng) {
        let mut steps = Vec::new();
        if rng.percent(25) {
            let service =
                json!({"kind": "Service", "metadata": {"name": "web"}, "spec": {"type": "LoadBalancer"}});
            steps.push(Step::Manifest(0, service));
        }
        for cluster in 0..self.settings.clusters {
            if rng.percent(20) {
                // Its pod is created once the node is Ready, and may then preempt one that was bound first.
                let agent = Workload::daemon_set("late-agent", "0").container("resources", json!({}));
                steps.push(Step::Manifest(cluster, limit_range(rng.pick(&["300m", "1500m"]))));
                steps.push(Step::Apply(cluster, agent.spec("tolerations", json!([]))));
            }
            if rng.percent(10) {
                // Without another pod, the cluster's only node would rightly come and go.
                let anchor = Workload::deployment("anchor", 1, "100m");
                steps.push(Step::Apply(cluster, anchor));
                steps.push(Step::Manifest(cluster, cron_job(rng.pick(&[2, 10, 25]))));
            }
        }
        let (mut workloads, mut has_outage) = (Vec::new(), false);
        for step in std::mem::take(&mut self.steps) {
            match step {
                Step::Apply(cluster, workload) if matches!(workload.kind, "Deployment" | "StatefulSet") => {
                    workloads.push((cluster, workload.name.clone()));
                    steps.push(Step::Apply(cluster, misbehave(rng, workload)));
                }
                // A scale-down follows many commands, and needs new pods.
                Step::Kubectl(cluster, _) if rng.percent(10) => steps.extend([
                    step,
                    Step::Wait(2),
                    Step::Manifest(cluster, refusing_quota()),
                    Step::Wait(rng.range(150..=400)),
                    Step::Kubectl(cluster, "delete resourcequota strict".to_owned()),
                ]),
                Step::Kubectl(..) if rng.percent(10) && !workloads.is_empty() => {
                    let (cluster, name) = workloads[rng.index(workloads.len())].clone();
                    steps.extend([Step::BreakNewPods(cluster, name), step]);
                }
                Step::Settle if !has_outage && rng.percent(15) => {
                    has_outage = true;
                    // Nodes become unready 40 to 50 s into an outage, so these end around their failure timeout.
                    let close = rng.range(625..=664);
                    steps.extend([
                        step,
                        Step::Outage(rng.pick(&ZONES).to_owned(), rng.pick(&[100, close, 900])),
                    ]);
                }
                _ => steps.push(step),
            }
        }
        self.steps = steps;
    }
}

fn misbehave(rng: &mut Rng, workload: Workload) -> Workload {
    match rng.range(0..=19) {
        0..=4 => workload.annotation("kubelet.example/starts-in", rng.pick(&["10s", "45s", "150s"])),
        5 => workload.annotation(CRASHES, "yes"),
        6..=7 => workload.annotation(STOPS_IN, rng.pick(&["1s", "4s"])),
        8 => workload.annotation(STOPS_IN, NEVER),
        9 => {
            let cordon = json!({"key": "node.kubernetes.io/unschedulable", "operator": "Exists"});
            workload.spec("tolerations", json!([cordon]))
        }
        choice @ 10..=13 => preferences::add(workload, choice < 12),
        _ => workload,
    }
}

fn limit_range(cpu: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "defaults"},
        "spec": {"limits": [{"type": "Container", "defaultRequest": {"cpu": cpu}}]},
    })
}

/// A quota that refuses every pod, because none makes this request.
pub(super) fn refusing_quota() -> Value {
    json!({
        "apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "strict"},
        "spec": {"hard": {"requests.example.com/licence": "1"}},
    })
}

/// Its pods fit on a full node, so that they alone need no machine.
fn cron_job(seconds: u32) -> Value {
    let job = Workload::job(PERIODIC, 1, "0", seconds).manifests().remove(0);
    json!({
        "apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": PERIODIC},
        "spec": {"schedule": "* * * * *", "jobTemplate": {"spec": job["spec"]}},
    })
}
