//! A provider, a coordinator, shards and scripted clusters, with short timers. Every machine has 2 CPUs.

use std::net::SocketAddr;
use std::sync::Arc;

use bigfleet_harness::Invocation;
use bigfleet_proto::v1alpha1::{CapacityNeed, Machine, MachineState};
use bigfleet_types::keys::ZONE;
use serde_json::{Value, json};
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::peers::{self, RawOperator};
use crate::process::{Folder, Program, eventually, get, lasting_address, run, stdout};
use crate::quorum::Quorum;

const INSTANCE_TYPE: &str = "small";
pub(super) const NO_REBALANCING: &[&str] = &["--rebalance-interval=0"];
/// The number of cycles to wait before concluding that something will not happen.
const QUIET_CYCLES: f64 = 8.0;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Supply {
    /// Bought on demand, for $1 an hour.
    Cloud,
    /// Idle and free.
    BareMetal,
}

pub(super) struct Fleet {
    pub(super) coordinator: Quorum,
    /// The flags that [`Self::shard`] gives a shard for its coordinator.
    pub(super) link: Vec<String>,
    provider: (Program, SocketAddr),
    pub(super) runtime: Runtime,
    pub(super) folder: Arc<Folder>,
}

/// Pods that fill `machines` machines.
pub(super) fn need(machines: u32, priority: i32) -> CapacityNeed {
    CapacityNeed { priority, ..peers::need(INSTANCE_TYPE, &(2 * machines).to_string()) }
}

impl Fleet {
    /// Starts a provider with so many machines in each zone.
    pub(super) fn without_coordinator(supply: Supply, zones: &[(&str, u32)]) -> Self {
        Self::of_types(supply, zones, |_| INSTANCE_TYPE)
    }

    /// As [`Self::without_coordinator`], with an instance type for each zone.
    pub(super) fn of_types(supply: Supply, zones: &[(&str, u32)], type_in: fn(&str) -> &str) -> Self {
        let (folder, is_idle) = (Arc::new(Folder::new()), supply == Supply::BareMetal);
        let class = |(zone, count): &(&str, u32)| {
            json!({
                "name": zone, "count": count, "zones": [zone], "idle": is_idle, "instance_type": type_in(zone),
                "resources": {"cpu": "2"}, "labels": {"topology.kubernetes.io/region": "r1"},
                "capacity_type": if is_idle { "bare-metal" } else { "on-demand" }, "price_per_hour": u8::from(!is_idle),
            })
        };
        let (address, catalogue) = (lasting_address(), Value::from_iter(zones.iter().map(class)));
        let provider = folder.start(&folder.fakecloud(address, &catalogue.to_string()));
        Self {
            coordinator: Quorum::new(folder.path(), 0, &[]),
            link: Vec::new(),
            provider: (provider, address),
            runtime: Runtime::new().unwrap(),
            folder,
        }
    }

    /// As [`Self::without_coordinator`], with one replica that has these flags.
    pub(super) fn start(supply: Supply, zones: &[(&str, u32)], flags: &'static [&'static str]) -> Self {
        let mut fleet = Self::without_coordinator(supply, zones);
        fleet.coordinator = Quorum::new(fleet.folder.path(), 1, flags);
        fleet.coordinator.start_all();
        fleet.link = vec![
            format!("--coordinator-addr={}", fleet.coordinator.addresses()),
            "--coordinator-heartbeat-interval=500ms".to_owned(),
            "--require-assignment".to_owned(),
        ];
        fleet
    }

    pub(super) fn path(&self, name: &str) -> String {
        self.folder.file(name).display().to_string()
    }

    /// Prepares a process. `name` selects its files and may differ from its `id`.
    pub(super) fn process(&self, name: &str, id: &str, flags: &[&str]) -> Shard {
        let address = lasting_address();
        let shard = Invocation::shard(name, address).unwrap().flag("id", id).flag("cycle-interval", "200ms");
        let invocation = shard.flag("provider-addr", self.provider.1).with(&self.link).with(flags);
        Shard { address, invocation, program: None, folder: self.folder.clone() }
    }

    pub(super) fn shard(&self, id: &str, flags: &[&str]) -> Shard {
        let mut shard = self.process(id, id, flags);
        shard.start();
        shard
    }

    /// `shard-a` with zone a, and `shard-b` with zone b. A `quota` of 0 stands for none.
    pub(super) fn two_shards(&self, quota: u32) -> [Shard; 2] {
        let shards = ["shard-a", "shard-b"].map(|id| self.shard(id, &[]));
        self.divide(&shards, quota);
        shards
    }

    /// The assignments of [`Self::two_shards`].
    pub(super) fn divide(&self, shards: &[Shard; 2], quota: u32) {
        eventually("both shards register", || self.coordinator.json("list-shards").get(1).cloned());
        self.assign("shard-a", "a");
        self.assign("shard-b", "b");
        if quota > 0 {
            self.set_quota(quota, quota);
        }
        shards.iter().for_each(|shard| shard.wait_until_it_holds(1, quota));
    }

    pub(super) fn assign(&self, shard: &str, zone: &str) {
        self.coordinator.ctl(0, &format!("assign-domain --key {ZONE} --value {zone} --shard {shard}"));
    }

    pub(super) fn set_quota(&self, a: u32, b: u32) {
        self.coordinator
            .ctl(0, &format!("set-quota --provider fakecloud --region r1 --slice shard-a={a},shard-b={b}"));
    }

    /// Starts an operator that asks `shard` for machines.
    pub(super) fn cluster(&self, shard: &Shard, name: &str, machines: u32, priority: i32) -> Cluster {
        let (needs, receiver) = watch::channel(vec![need(machines, priority)]);
        let task = self.runtime.spawn(RawOperator::keep_reporting(shard.address, name.to_owned(), receiver));
        Cluster { needs, task }
    }

    fn machines(&self) -> impl Iterator<Item = Machine> {
        eventually("the provider's List", || self.runtime.block_on(peers::machines(self.provider.1)))
            .into_iter()
    }

    /// The ids of the cluster's machines.
    pub(super) fn bound(&self, cluster: &str) -> Vec<String> {
        let is_bound =
            |machine: &Machine| machine.cluster == cluster && machine.state() == MachineState::Configured;
        self.machines().filter(is_bound).map(|machine| machine.id).collect()
    }

    /// The machines that were bought in any of `zones`, which has a letter for each.
    pub(super) fn bought(&self, zones: &str) -> usize {
        let is_bought = |machine: &Machine| machine.state() != MachineState::Speculative;
        self.machines().filter(|machine| is_bought(machine) && zones.contains(&machine.zone)).count()
    }

    /// Waits until the cluster has so many machines, and returns their ids. More are a failure.
    #[track_caller]
    pub(super) fn served(&self, cluster: &str, machines: usize) -> Vec<String> {
        let what = format!("{machines} machines in {cluster}");
        let bound = eventually(&what, || Some(self.bound(cluster)).filter(|bound| bound.len() >= machines));
        assert_eq!(bound.len(), machines, "machines in {cluster}");
        bound
    }
}

/// A shard process whose addresses and disk outlast a restart.
pub(super) struct Shard {
    pub(super) address: SocketAddr,
    pub(super) invocation: Invocation,
    program: Option<Program>,
    folder: Arc<Folder>,
}

impl Shard {
    /// Starts the process, after SIGKILL if it is running.
    pub(super) fn start(&mut self) {
        self.kill();
        self.program = Some(self.folder.start(&self.invocation));
    }

    pub(super) fn kill(&mut self) {
        self.program = None;
    }

    pub(super) fn restart_with_an_empty_disk(&mut self) {
        self.kill();
        std::fs::remove_dir_all(self.folder.file(&self.invocation.name)).unwrap();
        self.start();
    }

    /// The sum of a metric's series. `name` lacks the prefix, and may end with its first labels.
    pub(super) fn metric(&self, name: &str) -> f64 {
        let (name, (_, page)) = (format!("bigfleet_shard_{name}"), get(self.invocation.metrics, "/metrics"));
        let series = page.lines().filter_map(|line| line.strip_prefix(&name));
        let series = series.filter(|rest| rest.starts_with([' ', '{', ',', '}']));
        series.map(|rest| rest.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum()
    }

    pub(super) fn wait_for(&self, metric: &str, value: u32) {
        eventually(&format!("{metric} is {value}"), || {
            (self.metric(metric) == f64::from(value)).then_some(())
        });
    }

    pub(super) fn wait_for_more(&self, metric: &str, more: f64) {
        let wanted = self.metric(metric) + more;
        eventually(&format!("{metric} reaches {wanted}"), || (self.metric(metric) >= wanted).then_some(()));
    }

    /// Gives the shard the time to do what it should not.
    pub(super) fn run_some_cycles(&self) {
        self.wait_for_more("cycle_duration_seconds_count", QUIET_CYCLES);
    }

    /// The number of domains and the quota that the shard obeys.
    pub(super) fn holds(&self) -> (f64, f64) {
        (self.metric("domains"), self.metric("quota_limit"))
    }

    pub(super) fn wait_until_it_holds(&self, domains: u32, quota: u32) {
        self.wait_for("domains", domains);
        self.wait_for("quota_limit", quota);
    }

    /// Runs `ctl`, which must end with `code`. Returns standard output for 0, else standard error.
    pub(super) fn ctl(&self, code: i32, command: &str) -> String {
        crate::ctl::ctl(code, &[&["--shard", &self.address.to_string()], &Vec::from_iter(command.split(' '))])
    }

    pub(super) fn json(&self, command: &str) -> Value {
        serde_json::from_str(&self.ctl(0, &format!("{command} --output=json"))).unwrap()
    }

    /// Waits until `doctor` prints `finding`, and returns all that it prints.
    #[track_caller]
    pub(super) fn wait_for_finding(&self, finding: &str) -> String {
        let doctor = || stdout(&run(&["ctl", "--shard", &self.address.to_string(), "doctor"]));
        eventually(finding, || Some(doctor()).filter(|table| table.contains(finding)))
    }

    /// The number of actions of these kinds that the running process has begun.
    pub(super) fn actions(&self, kinds: &str) -> usize {
        self.json(&format!("actions --limit=1000 --kind={kinds}")).as_array().unwrap().len()
    }
}

/// A running operator. Dropping it closes the session.
pub(super) struct Cluster {
    needs: watch::Sender<Vec<CapacityNeed>>,
    task: JoinHandle<()>,
}

impl Cluster {
    pub(super) fn ask_for(&self, needs: &[CapacityNeed]) {
        self.needs.send_replace(needs.to_vec());
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.task.abort();
    }
}
