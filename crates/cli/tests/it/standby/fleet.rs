//! Two processes of one shard, a provider and a coordinator, with clusters whose every pod needs one machine.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bigfleet_harness::Invocation;
use bigfleet_net::clock::SystemClock;
use bigfleet_operator::memory::{self, Deployment, MemoryCluster, PodPhase, PodSpec};
use bigfleet_operator::template::Template;
use bigfleet_operator::template::bootstrap::{Bootstrap, Statics};
use bigfleet_operator::{placement, service};
use bigfleet_proto::v1alpha1::{Machine, MachineState};
use bigfleet_types::ClusterId;
use tokio::runtime::Runtime;
use tokio_util::sync::CancellationToken;

use super::leases::Leases;
use crate::clusters::{Cluster, start_hosts};
use crate::peers::machines;
use crate::process::{Folder, PATIENCE, Program, eventually, lasting_address};
use crate::quorum::Quorum;

pub(super) const DEFAULT_LEASE: Duration = Duration::from_secs(15);
/// Short, but long enough for a renewal on an overloaded machine.
pub(super) const LEASE: Duration = Duration::from_secs(5);
const SHARD_FLAGS: &str = "--leader-elect --kubeconfig=kubeconfig --coordinator-heartbeat-interval=1s --require-assignment \
                           --cycle-interval=1s --reclaim-after=1s --reclaim-cap-fraction=0 --policy-file=policy.yaml";
/// The clusters' indexes. Their pods' priorities rise in this order.
pub(super) const LOW: usize = 0;
pub(super) const HIGH: usize = 2;

pub(super) struct Fleet {
    /// Each is `None` until it is started.
    shards: [Option<Program>; 2],
    pub(super) addresses: [SocketAddr; 2],
    pub(super) coordinator: Quorum,
    _provider: Program,
    pub(super) provider_addr: SocketAddr,
    pub(super) leases: Leases,
    lease: Duration,
    pub(super) clusters: Vec<Cluster>,
    pods: [u32; 3],
    stop: CancellationToken,
    pub(super) runtime: Runtime,
    folder: Folder,
}

impl Fleet {
    /// Makes process 0 active and process 1 its standby. The shard owns zone a; zone b has cheaper slots.
    pub(super) fn start(lease: Duration, slots: u64, create_latency: &str) -> Self {
        let (folder, runtime, stop) = (Folder::new(), Runtime::new().unwrap(), CancellationToken::new());
        let addresses = [(); 2].map(|()| lasting_address());
        let inside = runtime.enter();
        let clusters = [("low", 100), ("middle", 1_000), ("high", 1_000_000)].map(|(name, priority)| {
            let (id, clock) = (ClusterId::trusted(name), Arc::new(SystemClock::start()));
            let memory = MemoryCluster::start(id, memory::Config::default(), clock, stop.clone());
            let pod = PodSpec {
                requests: BTreeMap::from([("cpu".into(), "4".into())]),
                priority,
                ..PodSpec::default()
            };
            let (namespace, name) = ("default".into(), "web".into());
            memory
                .apply_deployment(Deployment { namespace, name, replicas: 0, pod, daemon_set: false })
                .unwrap();
            Cluster { operator: operate(&memory, addresses, lease, &stop), memory }
        });
        drop(inside);
        let class = |zone, count, price| {
            format!(
                "- {{name: {zone}, count: {count}, idle: false, instance_type: large, zones: [{zone}], \
                 capacity_type: on-demand, price_per_hour: {price}, resources: {{cpu: '4'}}}}\n"
            )
        };
        let boot = runtime.block_on(start_hosts(folder.path(), &clusters, 1, &stop));
        let provider_addr = lasting_address();
        let provider = folder.fakecloud(provider_addr, &(class("a", slots, 2) + &class("b", 5, 1)));
        let provider =
            folder.start(&provider.flag("create-latency", create_latency).flag("boot-command", boot));
        let mut fleet = Self {
            shards: [None, None],
            addresses,
            coordinator: Quorum::new(folder.path(), 1, &[]),
            provider_addr,
            _provider: provider,
            leases: Leases::start(&folder.path().join("kubeconfig")),
            lease,
            clusters: clusters.into(),
            pods: [0; 3],
            stop,
            runtime,
            folder,
        };
        fleet.write_policy("defaults: {limits: {machines: 100000}}");
        fleet.coordinator.start_all();
        fleet.start_shard(0).ready("shard");
        eventually("the first report", || fleet.coordinator.json("list-shards").get(0).cloned());
        fleet.coordinator.ctl(0, "assign-domain --key topology.kubernetes.io/zone --value a --shard shard-0");
        fleet.until("the shard has stored its domain", |fleet, _| {
            fleet.read(0, "data/assignments.json").contains("zone")
        });
        fleet.start_shard(1).ready("standby");
        fleet
    }

    pub(super) fn write_policy(&self, rules: &str) {
        std::fs::write(
            self.folder.path().join("policy.yaml"),
            format!("format: bigfleet.policy/v1\n{rules}\n"),
        )
        .unwrap();
    }

    /// A file of a process. Its data directory is `data`, with `data.log` and the audit log `data.jsonl` beside it.
    pub(super) fn path(&self, process: usize, name: &str) -> PathBuf {
        self.folder.path().join(process.to_string()).join(name)
    }

    pub(super) fn read(&self, process: usize, name: &str) -> String {
        std::fs::read_to_string(self.path(process, name)).unwrap_or_default()
    }

    pub(super) fn start_shard(&mut self, process: usize) -> &mut Program {
        std::fs::create_dir_all(self.path(process, "")).unwrap();
        let shard = Invocation::shard(&format!("{process}/data"), self.addresses[process]).unwrap();
        let shard = (shard.with(SHARD_FLAGS.split(' ')).flag("provider-addr", self.provider_addr))
            .flag("leader-elect-lease-duration", format!("{}s", self.lease.as_secs()))
            .flag("coordinator-addr", self.coordinator.addresses());
        self.shards[process].insert(self.folder.spawn(&shard))
    }

    pub(super) fn shard(&mut self, process: usize) -> &mut Program {
        self.shards[process].as_mut().unwrap()
    }

    /// The process that the Lease names.
    pub(super) fn holder(&self) -> Option<usize> {
        let identity = self.leases.holder();
        self.addresses.iter().position(|address| identity.starts_with(&format!("{address}_")))
    }

    /// Replaces a cluster's operator with one that has these addresses.
    pub(super) fn restart_operator(&mut self, cluster: usize, addresses: [SocketAddr; 2]) {
        let _inside = self.runtime.enter();
        let cluster = &mut self.clusters[cluster];
        cluster.operator = operate(&cluster.memory, addresses, self.lease, &self.stop);
    }

    pub(super) fn add_pods(&mut self, cluster: usize, pods: u32) {
        self.pods[cluster] += pods;
        self.clusters[cluster].memory.scale("web", self.pods[cluster]).unwrap();
    }

    /// The machines that were bought. Fails the test if the fleet has done any harm.
    pub(super) fn bought(&self) -> Vec<Machine> {
        let mut bought = self.runtime.block_on(machines(self.provider_addr)).expect("the provider answers");
        bought.retain(|machine| machine.state() != MachineState::Speculative);
        let pods: u32 = self.pods.iter().sum();
        assert!(bought.len() <= pods as usize, "{} machines for {pods} pods: {}", bought.len(), self.story());
        for machine in &bought {
            let is_lost = matches!(
                machine.state(),
                MachineState::Draining | MachineState::Deleting | MachineState::Failed
            );
            assert!(!is_lost && machine.zone == "a", "{machine:?}: {}", self.story());
        }
        assert!(
            self.clusters.iter().all(|cluster| cluster.memory.evictions().is_empty()),
            "{}",
            self.story()
        );
        bought
    }

    /// Polls [`Self::bought`] until `holds` is true.
    pub(super) fn until(&mut self, what: &str, mut holds: impl FnMut(&mut Self, &[Machine]) -> bool) {
        let deadline = Instant::now() + 2 * PATIENCE;
        loop {
            let bought = self.bought();
            if holds(self, &bought) {
                return;
            }
            assert!(Instant::now() < deadline, "never came: {what}: {}", self.story());
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    pub(super) fn watch_for(&mut self, duration: Duration) {
        let start = Instant::now();
        self.until("the end of a pause", |_, _| start.elapsed() >= duration);
    }

    /// Waits until every pod runs, and checks that neither process has ever tried to take a machine away.
    pub(super) fn settle(&mut self) {
        self.until("a machine for every pod", |fleet, bought| {
            let running =
                fleet.clusters.iter().map(|cluster| cluster.memory.view().pods_in(PodPhase::Running));
            let pods = fleet.pods.iter().sum::<u32>() as usize;
            count(bought, MachineState::Configured) == pods && running.sum::<usize>() == pods
        });
        self.assert_no_drains();
    }

    pub(super) fn assert_no_drains(&self) {
        let audit = self.read(0, "data.jsonl") + &self.read(1, "data.jsonl");
        assert!(audit.contains(r#""Provision""#), "{audit}");
        let drain = audit.lines().find(|line| line.contains(r#""Preempt""#) || line.contains(r#""Reclaim""#));
        assert_eq!(drain, None, "{}", self.story());
    }

    fn story(&self) -> String {
        let tail = |process| {
            let log = self.read(process, "data.log");
            let lines: Vec<&str> = log.lines().collect();
            format!("\n--- process {process}\n{}", lines[lines.len().saturating_sub(40)..].join("\n"))
        };
        tail(0) + &tail(1)
    }
}

pub(super) fn count(machines: &[Machine], state: MachineState) -> usize {
    machines.iter().filter(|machine| machine.state() == state).count()
}

/// Starts an operator with both addresses. A shorter lease shortens its default timers in proportion.
fn operate(
    memory: &MemoryCluster,
    [a, b]: [SocketAddr; 2],
    lease: Duration,
    stop: &CancellationToken,
) -> service::Handle {
    let (id, clock) = (memory.id().clone(), Arc::new(SystemClock::start()));
    let template = Template::parse(memory::blob::TEMPLATE).unwrap();
    let blobs = Bootstrap::new(id.clone(), Some(template), Statics::default(), Duration::from_secs(600));
    let mut options = service::Options::new(id, format!("{a},{b}"));
    if lease < DEFAULT_LEASE {
        let session = &mut options.session;
        for timer in [
            &mut options.core.rollup_interval,
            &mut session.initial_backoff,
            &mut session.channel.connect_timeout,
            &mut session.channel.keep_alive_interval,
            &mut session.channel.keep_alive_timeout,
        ] {
            *timer = timer.mul_f64(lease.div_duration_f64(DEFAULT_LEASE));
        }
        // Only a session of 30 s resets the back-off, and faults come more often here.
        session.max_backoff = lease / 5;
    }
    options.core.placement = Some(placement::Config::default());
    let shell = Arc::new(memory.clone());
    service::start(options, Arc::new(blobs), shell, clock, stop).unwrap()
}
