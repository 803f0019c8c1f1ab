//! A world that panics on errors and prints its timeline when a test fails.

use std::time::Duration;

use bigfleet_cluster_sim::{Event, MachineClass, Process, Settings, Workload, World};

pub(crate) const HOSTNAME: &str = "kubernetes.io/hostname";
pub(crate) const ZONE: &str = "topology.kubernetes.io/zone";
pub(crate) const DO_NOT_DISRUPT: &str = "karpenter.sh/do-not-disrupt";

/// Methods without a cluster index act on the first cluster.
pub(crate) struct Sim {
    pub(crate) world: World,
}

impl Drop for Sim {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}{}", self.world.timeline(), self.world.summary());
        }
    }
}

impl Sim {
    /// Clusters without BigFleet.
    pub(crate) fn stopped(settings: Settings) -> Self {
        Self { world: World::new(settings).unwrap() }
    }

    pub(crate) fn with(settings: Settings) -> Self {
        let mut sim = Self::stopped(settings);
        sim.world.start_all();
        sim.wait(5);
        sim
    }

    pub(crate) fn on(fleet: &[MachineClass]) -> Self {
        Self::with(Settings { fleet: fleet.to_vec(), ..Settings::default() })
    }

    /// One cluster, and twelve machines of 8 CPUs.
    pub(crate) fn new() -> Self {
        Self::with(Settings::default())
    }

    pub(crate) fn apply_in(&mut self, cluster: usize, workload: &Workload) {
        self.world.apply(cluster, &workload.manifests()).unwrap();
    }

    pub(crate) fn apply(&mut self, workload: &Workload) {
        self.apply_in(0, workload);
    }

    pub(crate) fn create(&mut self, objects: &[serde_json::Value]) {
        self.world.apply(0, objects).unwrap();
    }

    /// Waits until expectations hold in the first cluster.
    #[track_caller]
    pub(crate) fn reach(&mut self, seconds: u64, expectations: &str) {
        self.until(seconds, |world| world.figure(0).expect(expectations).is_ok());
    }

    /// Applies a workload and waits until the cluster has this many running pods.
    #[track_caller]
    pub(crate) fn run(&mut self, workload: &Workload, running: usize) {
        self.apply(workload);
        self.until(300, |world| world.running(0) == running);
    }

    /// Two full nodes, each then left with three pods that fit on the other.
    pub(crate) fn leave_two_nodes_underused(&mut self, configure: impl Fn(Workload) -> Workload) {
        self.run(&configure(Workload::deployment("first", 8, "1")), 8);
        self.run(&configure(Workload::deployment("second", 8, "1")), 16);
        self.kubectl("scale deployment first second --replicas=3");
    }

    #[track_caller]
    pub(crate) fn kubectl(&mut self, command: &str) {
        self.world.kubectl(0, command).unwrap();
    }

    /// Sets the fleet policy, until the shard restarts.
    pub(crate) fn set_policy(&mut self, rules: &str) {
        self.world.set_policy(rules).unwrap();
    }

    /// The kinds of problem that the shard's health rules find.
    pub(crate) fn problems(&mut self) -> Vec<String> {
        let now = self.world.now();
        self.world.shard(0).unwrap().problems(now).into_iter().map(|problem| problem.kind).collect()
    }

    pub(crate) fn kill_kubelet(&mut self, node: &str) {
        self.kubectl(&format!("annotate node {node} bigfleet-e2e/kubelet-off=yes"));
    }

    pub(crate) fn restart(&mut self, process: Process) {
        self.world.kill(process);
        self.wait(5);
        self.world.start(process);
    }

    #[track_caller]
    pub(crate) fn wait(&mut self, seconds: u64) {
        self.world.run_for(Duration::from_secs(seconds)).unwrap();
    }

    #[track_caller]
    pub(crate) fn until(&mut self, seconds: u64, condition: impl FnMut(&World) -> bool) {
        self.world.run_until(Duration::from_secs(seconds), condition).unwrap();
    }

    /// Waits for the next event of a kind, and returns it.
    #[track_caller]
    pub(crate) fn next(&mut self, seconds: u64, is: impl Fn(&Event) -> bool) -> Event {
        let start = self.world.history().len();
        let find = |world: &World| world.history()[start..].iter().find(|entry| is(&entry.event)).cloned();
        self.until(seconds, |world| find(world).is_some());
        find(&self.world).unwrap().event
    }

    pub(crate) fn count(&self, is: impl Fn(&Event) -> bool) -> usize {
        self.world.history().iter().filter(|entry| is(&entry.event)).count()
    }

    /// The messages of the Warnings on pods whose name starts with `prefix`.
    pub(crate) fn warnings(&self, prefix: &str) -> String {
        let messages = self.world.history().iter().filter_map(|entry| match &entry.event {
            Event::Told { object, warning: true, message, .. } if object.starts_with(prefix) => {
                Some(message.as_str())
            }
            _ => None,
        });
        messages.collect::<Vec<_>>().join("\n")
    }

    #[track_caller]
    pub(crate) fn expect_in(&self, cluster: usize, expectations: &str) {
        self.world.expect(cluster, expectations).unwrap();
    }

    #[track_caller]
    pub(crate) fn expect(&self, expectations: &str) {
        self.expect_in(0, expectations);
    }
}
