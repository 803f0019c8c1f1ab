//! The test's processes and clusters, with helpers to drive and query them.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use bigfleet_harness::Invocation;
use bigfleet_operator::memory::{Deployment, PodPhase, PodSpec};
use bigfleet_proto::v1alpha1::Machine;
use bigfleet_types::keys;
use serde_json::{Value, json};
use tokio::runtime::Runtime;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::history::History;
use crate::clusters::{Cluster, start_hosts};
use crate::peers;
use crate::process::{Folder, Program, eventually, lasting_address};
use crate::quorum::Quorum;

/// A cluster and its shard, as an index.
pub(super) const EAST: usize = 0;
pub(super) const WEST: usize = 1;
const CLUSTERS: [&str; 2] = ["east", "west"];
const SHARDS: [&str; 2] = ["shard-a", "shard-b"];
pub(super) const ZONE: &str = keys::ZONE;

/// Instance type, zone and count. `cloud` machines are bought; the others are Idle at first.
pub(super) const CATALOGUE: [(&str, &str, u32); 9] = [
    ("shared", "a", 4),
    ("local", "a", 4),
    ("local", "b", 4),
    ("local", "d", 1),
    ("cloud", "a", 8),
    ("cloud", "b", 8),
    ("spare", "b", 6),
    ("scarce", "b", 3),
    ("moved", "c", 3),
];

const SHARD_TIMERS: [&str; 6] = [
    "--cycle-interval=250ms",
    "--coordinator-heartbeat-interval=250ms",
    "--reclaim-after=500ms",
    "--reclaim-cap-fraction=0",
    "--return-borrowed-after=3s",
    "--preempt-silent-after=1s",
];
const COORDINATOR_TIMERS: [&str; 5] = [
    "--rebalance-interval=500ms",
    "--rebalance-grace=1s",
    "--rebalance-min-age=1s",
    "--rebalance-drain-age=2s",
    "--rebalance-cooldown=2s",
];
/// The number of shard cycles to wait before concluding that something will not happen. It exceeds the
/// rebalancer's wait before a drain.
const QUIET_CYCLES: i64 = 20;

pub(super) struct Fleet {
    pub(super) coordinators: Quorum,
    pub(super) history: History,
    shards: [Option<Program>; 2],
    ports: [u16; 2],
    provider: (Program, SocketAddr),
    clusters: [Cluster; 2],
    has_west_moved: bool,
    stop: DropGuard,
    pub(super) runtime: Runtime,
    folder: Folder,
}

fn catalogue() -> Value {
    let class = |&(instance_type, zone, count): &(&str, &str, u32)| {
        let is_bought = instance_type == "cloud";
        json!({
            "name": format!("{instance_type}-{zone}"), "count": count, "idle": !is_bought,
            "instance_type": instance_type, "zones": [zone], "resources": {"cpu": "4"},
            "capacity_type": if is_bought { "on-demand" } else { "bare-metal" },
            "price_per_hour": u8::from(is_bought), "labels": {"topology.kubernetes.io/region": "r1"},
        })
    };
    CATALOGUE.iter().map(class).collect()
}

/// `scarce` has high priority in east, and `shared` in west.
fn deployment(side: usize, instance_type: &str, replicas: u32) -> Deployment {
    let is_urgent = [(EAST, "scarce"), (WEST, "shared")].contains(&(side, instance_type));
    let pod = PodSpec {
        requests: [("cpu".into(), "4".into())].into(),
        priority: if is_urgent { 1_000_000 } else { 100 },
        interruption_penalty: is_urgent.then(|| "16".to_owned()),
        requirements: vec![(keys::INSTANCE_TYPE.into(), "In".into(), vec![instance_type.into()])],
        shutdown: Duration::from_millis(100),
        ..PodSpec::default()
    };
    Deployment { namespace: "default".into(), name: instance_type.into(), replicas, pod, daemon_set: false }
}

impl Fleet {
    /// Starts the provider, both clusters and east's shard.
    pub(super) fn start() -> Self {
        let (folder, runtime) = (Folder::new(), Runtime::new().unwrap());
        let (ports, stop) = ([lasting_address().port(), lasting_address().port()], CancellationToken::new());
        let (clusters, boot_command) = runtime.block_on(async {
            let clusters = [EAST, WEST].map(|side| Cluster::start(CLUSTERS[side], ports[side], 1, &stop));
            let boot_command = start_hosts(folder.path(), &clusters, 1, &stop).await;
            (clusters, boot_command)
        });
        let address = lasting_address();
        let provider = folder.fakecloud(address, &catalogue().to_string()).flag("create-latency", "200ms");
        let provider = folder.start(&provider.flag("boot-command", boot_command));
        let mut fleet = Self {
            coordinators: Quorum::new(folder.path(), 3, &COORDINATOR_TIMERS),
            history: History::default(),
            shards: [None, None],
            ports,
            provider: (provider, address),
            clusters,
            has_west_moved: false,
            stop: stop.drop_guard(),
            runtime,
            folder,
        };
        fleet.start_shard(EAST, None);
        fleet
    }

    pub(super) fn path(&self, name: &str) -> String {
        self.folder.file(name).display().to_string()
    }

    /// Starts the shard, after SIGKILL if it is running.
    pub(super) fn start_shard(&mut self, side: usize, coordinators: Option<&str>) {
        self.stop_shard(side);
        let id = SHARDS[side];
        let shard = Invocation::shard(id, format!("127.0.0.1:{}", self.ports[side])).unwrap();
        let shard = (shard.flag("id", id).flag("provider-addr", self.provider.1).with(SHARD_TIMERS))
            .with(coordinators.map(|addresses| format!("--coordinator-addr={addresses}")))
            .with((self.has_west_moved && side == EAST).then_some("--adopt-machines-of=shard-b"));
        self.shards[side] = Some(self.folder.start(&shard));
    }

    pub(super) fn stop_shard(&mut self, side: usize) {
        self.shards[side] = None;
    }

    /// Follows the procedure in docs/shards.md.
    pub(super) fn move_west_to_shard_a(&mut self) {
        let addresses = self.coordinators.addresses();
        self.has_west_moved = true;
        self.history.adopt_all(SHARDS[EAST]);
        self.start_shard(EAST, Some(&addresses));
        self.runtime.block_on(self.clusters[WEST].move_to(self.ports[EAST], self.stop.token()));
        self.start_shard(WEST, Some(&addresses));
    }

    pub(super) fn ctl(&self, command: &str) {
        self.coordinators.ctl(0, command);
    }

    /// Waits until `command` lists exactly these rows, each as an array of its `fields`.
    pub(super) fn wait_for_rows(&self, command: &str, fields: &[&str], rows: Value) {
        let mut last = Value::Null;
        eventually(&format!("`ctl {command}` lists {rows}"), || {
            let project = |row: &Value| Value::from_iter(fields.iter().map(|field| row[field].clone()));
            let found: Value = self.coordinators.json(command).as_array()?.iter().map(project).collect();
            if found != rows && found != last {
                println!("e2e-fleet:   {command}: {found}");
            }
            last = found;
            (last == rows).then_some(())
        });
    }

    pub(super) fn wait_until_assignments_are_applied(&self) {
        self.wait_for_rows("list-domain-assignments --waiting", &["value"], json!([]));
        eventually("both shards report their assignments", || {
            let shards = self.coordinators.json("list-shards");
            let is_applied =
                |side: usize| shards[side]["reported_revision"] == shards[side]["assignment_revision"];
            (is_applied(EAST) && is_applied(WEST)).then_some(())
        });
    }

    pub(super) fn scale(&self, side: usize, instance_type: &str, pods: u32) {
        self.clusters[side].memory.apply_deployment(deployment(side, instance_type, pods)).unwrap();
    }

    pub(super) fn running(&self, side: usize, instance_type: &str) -> usize {
        let pods = self.clusters[side].memory.view().pods;
        pods.iter().filter(|pod| pod.deployment == instance_type && pod.phase == PodPhase::Running).count()
    }

    /// Pods that were evicted or deleted, or lost their node.
    pub(super) fn disruptions(&self, side: usize) -> u64 {
        let disruptions = self.clusters[side].memory.view().disruptions;
        disruptions.evicted + disruptions.deleted + disruptions.node_lost
    }

    /// Whether exactly `pods` pods are running, on the same number of machines.
    fn is_at(&self, side: usize, instance_type: &str, pods: usize) -> bool {
        self.running(side, instance_type) == pods && self.zones(side, instance_type).len() == pods
    }

    /// Scales the deployment and waits until its pods run and it has no other machine.
    pub(super) fn run_pods(&self, side: usize, instance_type: &str, pods: u32) {
        self.scale(side, instance_type, pods);
        let what = format!("{} runs {pods} pods on as many {instance_type} machines", CLUSTERS[side]);
        eventually(&what, || self.is_at(side, instance_type, pods as usize).then_some(()));
    }

    /// Waits until `pods` pods are running and the shard reports pods that it cannot serve. Then checks that the count
    /// stays the same.
    pub(super) fn holds_at(&self, side: usize, instance_type: &str, pods: usize) {
        let verdicts = || self.runtime.block_on(peers::needs(([127, 0, 0, 1], self.ports[side]).into()));
        let what = format!("{} is short of {instance_type} machines with {pods}", CLUSTERS[side]);
        let first = eventually(&what, || {
            let (cycle, needs) = verdicts()?;
            let is_short = needs.iter().any(|need| !need.satisfied && !need.unit_verdicts.is_empty());
            (self.is_at(side, instance_type, pods) && is_short).then_some(cycle)
        });
        eventually("some cycles", || verdicts().filter(|(cycle, _)| *cycle >= first + QUIET_CYCLES));
        assert!(self.is_at(side, instance_type, pods), "not any more: {what}");
    }

    fn machines(&self) -> Vec<Machine> {
        eventually("the provider's List", || self.runtime.block_on(peers::machines(self.provider.1)))
    }

    pub(super) fn count(&self, instance_type: &str, wanted: impl Fn(&Machine) -> bool) -> usize {
        self.machines()
            .iter()
            .filter(|machine| machine.instance_type == instance_type && wanted(machine))
            .count()
    }

    /// The zone letter of each of the cluster's machines of this type, in id order.
    pub(super) fn zones(&self, side: usize, instance_type: &str) -> String {
        let is_chosen =
            |machine: &Machine| machine.instance_type == instance_type && machine.cluster == CLUSTERS[side];
        self.machines().into_iter().filter(is_chosen).map(|machine| machine.zone).collect()
    }

    /// Machine and cluster of every bound machine.
    pub(super) fn bindings(&self) -> BTreeSet<(String, String)> {
        let bound = self.machines().into_iter().filter(|machine| !machine.cluster.is_empty());
        bound.map(|machine| (machine.id, machine.cluster)).collect()
    }

    /// Checks the audit logs, and the owner that the provider has recorded. Returns how many actions there were.
    pub(super) fn check_history(&mut self) -> usize {
        for machine in self.machines() {
            if let Some(side) = CLUSTERS.iter().position(|cluster| *cluster == machine.cluster) {
                let owner = machine.shard_metadata.get("bigfleet.shard").map(String::as_str);
                let is_adopter = self.has_west_moved && owner == Some(SHARDS[EAST]);
                assert!(owner == Some(SHARDS[side]) || is_adopter, "{owner:?} owns {}", machine.id);
            }
        }
        let logs = SHARDS.map(|id| {
            let log = self.folder.read(&format!("{id}.jsonl"));
            let whole_lines = log.split_inclusive('\n').filter(|line| line.ends_with('\n'));
            whole_lines.map(|line| serde_json::from_str(line).unwrap()).collect()
        });
        self.history.check(logs)
    }
}
