//! The steps of a scenario, and the random workloads and changes that every seed starts from.

use bigfleet_types::keys;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::class::text_map;
use crate::mix;
use crate::settings::Settings;
use crate::time::{Rng, seconds};
use crate::workload::Workload;
use crate::world::Process;

/// The name prefix of workloads that no machine can help.
pub(super) const HOPELESS: &str = "hopeless";
/// More faults could trip the guard against mass failure, under which nothing is replaced.
const MAX_FAULTS: u32 = 2;

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Fault {
    KubeletDies,
    NodeDeleted,
    NodeCordoned,
    NeverJoins,
    /// A host's clock is an hour behind, and its kubelet briefly reports that it is not Ready.
    UnreadyWithWrongClock,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Process", rename_all = "snake_case")]
enum StoredProcess {
    Shard,
    Operator(usize),
    PodController(usize),
}

/// Clusters are given by index, and times in seconds.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Step {
    Apply(usize, #[serde(with = "crate::workload::stored")] Workload),
    Kubectl(usize, String),
    Wait(u32),
    /// Kills a process and starts it again after this long.
    Restart(#[serde(with = "StoredProcess")] Process, u32),
    /// The last number chooses the node.
    Fault(usize, Fault, usize),
    LoseMetadata,
    /// Applies an object that is no workload.
    Manifest(usize, Value),
    /// The new pods of this workload never become Ready.
    BreakNewPods(usize, String),
    /// A zone fails, and recovers after this long.
    Outage(String, u32),
    /// Gives the shard the rules of a fleet policy, until it restarts.
    Policy(String),
    /// Writes this disruption file.
    DisruptionFile(String),
    /// Writes a disruption file with drift and a budget.
    EnableRenewals,
    /// All operators restart with a new bootstrap revision.
    Drift,
    /// All operators restart with the bootstrap revision that they had before the last `Drift`.
    RollBack,
    /// New hosts boot this image, named as in the provider's flag `--image`.
    Image(String),
    /// The shard's pause begins or ends.
    Pause(bool),
    /// The cluster's spot machines get their notice, and vanish two minutes later.
    Interrupt(usize),
    /// A node is annotated for replacement. The last number chooses it.
    Request(usize, usize),
    /// Starts a Job if the cluster's ProvisioningRequest is provisioned.
    Consume(usize, #[serde(with = "crate::workload::stored")] Workload),
    /// Waits until the clusters are quiet, then checks the state.
    Settle,
}

#[derive(Debug, Clone)]
pub(super) struct Scenario {
    pub(super) settings: Settings,
    pub(super) pod_demand: bool,
    pub(super) steering: bool,
    /// How long each plan of an operator takes.
    pub(super) plan_millis: u32,
    pub(super) steps: Vec<Step>,
}

struct Generator {
    rng: Rng,
    steps: Vec<Step>,
    /// By cluster: the Deployments and StatefulSets that exist.
    workloads: Vec<Vec<Workload>>,
    faults: u32,
}

impl Scenario {
    pub(super) fn generate(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        // A small fleet runs out of machines, so that pods stay Pending and clusters preempt each other.
        let count = rng.pick(&[3, 9, 12, 12]);
        let mut fleet = mix::fleet(&mut rng, count);
        if rng.percent(50) {
            fleet
                .iter_mut()
                .for_each(|class| class.reserved = text_map(&[("cpu", "100m"), ("memory", "1Gi")]));
        }
        let (clusters, boot_time) = (2 + rng.index(2), seconds(rng.pick(&[2, 10, 45])));
        let settings = Settings { seed, fleet, clusters, boot_time, trace: false, ..Settings::default() };
        let mut generator =
            Generator { rng, steps: Vec::new(), workloads: vec![Vec::new(); clusters], faults: 0 };
        for cluster in 0..clusters {
            if generator.rng.percent(40) {
                let agent = Workload::daemon_set("agent", generator.rng.pick(&["100m", "500m"]));
                generator.steps.push(Step::Apply(cluster, agent.request("memory", "256Mi")));
            }
            (0..generator.rng.range(1..=3)).for_each(|_| generator.add_workload(cluster));
        }
        for _ in 0..generator.rng.range(1..=3) {
            let pause = if generator.rng.percent(70) {
                Step::Settle
            } else {
                Step::Wait(generator.rng.range(5..=200))
            };
            generator.steps.push(pause);
            (0..generator.rng.range(2..=6)).for_each(|_| generator.change());
        }
        Self { settings, pod_demand: false, steering: false, plan_millis: 0, steps: generator.steps }
    }

    pub(super) fn use_single_use_machines(&mut self, _: &mut Rng) {
        for class in &mut self.settings.fleet {
            class.labels.insert(keys::SINGLE_USE.to_owned(), "true".to_owned());
        }
    }

    /// The position after a random `Settle`. One is added if there is none.
    pub(super) fn moment_of_rest(&mut self, rng: &mut Rng) -> usize {
        let is_at_rest = |at: &usize| matches!(self.steps[at - 1], Step::Settle);
        let moments = Vec::from_iter((1..=self.steps.len()).filter(is_at_rest));
        if moments.is_empty() {
            self.steps.push(Step::Settle);
            return self.steps.len();
        }
        rng.pick(&moments)
    }
}

impl Generator {
    fn change(&mut self) {
        let cluster = self.rng.index(self.workloads.len());
        match self.rng.range(0..=19) {
            0..=2 => self.add_workload(cluster),
            3..=4 => self.add_special_pods(cluster),
            5..=14 => self.change_workload(cluster),
            15..=17 => {
                let process = self.rng.pick(&[
                    Process::Shard,
                    Process::Operator(cluster),
                    Process::PodController(cluster),
                ]);
                self.steps.push(Step::Restart(process, self.rng.pick(&[1, 5, 40])));
            }
            18 if self.faults < MAX_FAULTS => {
                self.faults += 1;
                let fault = self.rng.pick(&[
                    Fault::KubeletDies,
                    Fault::NodeDeleted,
                    Fault::NodeCordoned,
                    Fault::NeverJoins,
                ]);
                self.steps.push(Step::Fault(cluster, fault, self.rng.index(16)));
            }
            _ => self.steps.extend([Step::LoseMetadata, Step::Restart(Process::Shard, 1)]),
        }
        // The longest pauses end while the scale-down that a change caused is under way.
        let pause = self.rng.pick(&[(0, 2), (2, 20), (20, 60), (90, 130)]);
        self.steps.push(Step::Wait(self.rng.range(pause.0..=pause.1)));
    }

    fn add_workload(&mut self, cluster: usize) {
        let rng = &mut self.rng;
        let other = self.workloads[cluster].first().map(|one| one.name.as_str());
        let mut workload = mix::workload(rng, &format!("w{}", self.steps.len()), other);
        if workload.kind == "StatefulSet" && rng.percent(60) {
            workload = workload.zonal_volumes();
        }
        if rng.percent(25) {
            workload = workload.priority(rng.pick(&[100, 1000]));
        }
        workload = match rng.range(0..=19) {
            0 => workload.budget(0),
            1..=3 => workload.budget(1),
            4 => workload.annotation("karpenter.sh/do-not-disrupt", "true"),
            5 => workload.annotation("cluster-autoscaler.kubernetes.io/safe-to-evict", "false"),
            6 => workload.spec("terminationGracePeriodSeconds", rng.pick(&[5, 200, 900]).into()),
            _ => workload,
        };
        self.workloads[cluster].push(workload.clone());
        self.steps.push(Step::Apply(cluster, workload));
    }

    /// Protected pods, or pods that no machine can help.
    fn add_special_pods(&mut self, cluster: usize) {
        let (name, hopeless) = (format!("p{}", self.steps.len()), format!("{HOPELESS}{}", self.steps.len()));
        let missing_claim = json!([{"name": "d", "persistentVolumeClaim": {"claimName": "missing"}}]);
        let workload = match self.rng.range(0..=6) {
            0 => Workload::bare_pod(&name, "500m"),
            1 | 2 => Workload::job(&name, self.rng.range(1..=4), "2", self.rng.range(20..=400)),
            3 => Workload::deployment(&name, 1, "1")
                .annotation("bigfleet.lucy.sh/reclamation-penalty", "10000000"),
            4 => Workload::deployment(&hopeless, 1, "500"),
            5 => Workload::deployment(&hopeless, 2, "1").select("pool", "misspelt"),
            _ => Workload::deployment(&hopeless, 2, "1").spec("volumes", missing_claim),
        };
        self.steps.push(Step::Apply(cluster, workload));
    }

    fn change_workload(&mut self, cluster: usize) {
        let workloads = &mut self.workloads[cluster];
        let at = self.rng.index(workloads.len());
        let Some(workload) = workloads.get_mut(at) else { return self.add_workload(cluster) };
        let object = format!("{} {}", workload.kind.to_lowercase(), workload.name);
        let command = match self.rng.range(0..=9) {
            0..=1 => {
                workloads.remove(at);
                format!("delete {object}")
            }
            2 if workload.kind == "Deployment" => format!("rollout restart {object}"),
            choice => {
                let grown = workload.replicas + self.rng.range(1..=5);
                workload.replicas =
                    if choice < 6 { grown } else { self.rng.range(0..=workload.replicas / 2) };
                format!("scale {object} --replicas={}", workload.replicas)
            }
        };
        self.steps.push(Step::Kubectl(cluster, command));
    }
}
