//! The programs of the upgrade test. Each keeps its flags, addresses and files when its executable changes.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bigfleet_harness::{Invocation, Launcher, Program, Programs, free_ports, retry};
use serde_json::Value;

use super::super::fleet::{CONTROLLER, NAMESPACE, OPERATOR, admit_hosts, booting_provider};
use super::super::kubebox::Kubebox;
use super::super::take_along;
use super::cluster::Cluster;
use crate::{releases, workspace};

/// Each names a cluster, its shard, and the zone that this shard owns.
pub(super) const SIDES: [&str; 2] = ["east", "west"];
/// The timeout for one condition.
const TIMEOUT: Duration = Duration::from_secs(180);
const SHARD_TIMERS: &str = "--cycle-interval=500ms --coordinator-heartbeat-interval=500ms --reclaim-after=2s \
                            --reclaim-cap-fraction=0 --return-borrowed-after=3s";
const COORDINATOR_TIMERS: &str = "--election-timeout=2s --rebalance-interval=500ms --rebalance-grace=1s \
                                  --rebalance-min-age=1s --rebalance-cooldown=2s";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Version {
    Old,
    New,
}

/// What one step replaces. A number is a replica's ordinal, or an index into [`SIDES`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Component {
    Provider,
    Coordinator(usize),
    Shard(usize),
    /// With its cluster's pod controller, custom resource definitions and RBAC rules.
    Operator(usize),
}

impl fmt::Display for Component {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Provider => write!(f, "provider"),
            Self::Coordinator(ordinal) => write!(f, "coordinator-{ordinal}"),
            Self::Shard(at) => write!(f, "shard-{}", SIDES[at]),
            Self::Operator(at) => write!(f, "operator-{}", SIDES[at]),
        }
    }
}

pub(super) struct Fleet {
    /// Dropped first, so that the logs do not end in connection errors.
    programs: Programs,
    versions: BTreeMap<Component, Version>,
    pub(super) clusters: Vec<Cluster>,
    pub(super) folder: PathBuf,
    /// By version, like `sources`.
    launchers: [Launcher; 2],
    sources: [PathBuf; 2],
    pub(super) provider: String,
    shards: [String; 2],
    coordinators: [String; 3],
    raft: [String; 3],
}

fn addresses<const N: usize>() -> Result<[String; N]> {
    Ok(free_ports()?.map(|port: u16| format!("127.0.0.1:{port}")))
}

impl Fleet {
    /// Starts the control planes, and none of BigFleet's programs.
    pub(super) fn new(kubebox: &Kubebox, old: &Path, new: &Path, folder: &Path) -> Result<Self> {
        take_along(&std::env::current_exe()?, folder, "xtask")?;
        std::os::unix::fs::symlink(kubebox.program("kubectl"), folder.join("kubectl"))?;
        let executables =
            [take_along(old, folder, "bigfleet-old")?, take_along(new, folder, "bigfleet-new")?];
        let start = |side| Cluster::start(side, kubebox, &folder.join(side));
        let [provider] = addresses()?;
        Ok(Self {
            programs: Programs::default(),
            versions: BTreeMap::new(),
            sources: [releases::check_out_last()?, workspace::root()],
            clusters: SIDES.into_iter().map(start).collect::<Result<_>>()?,
            folder: folder.to_owned(),
            launchers: executables.map(|executable| Launcher::new(&executable, folder)),
            provider,
            shards: addresses()?,
            coordinators: addresses()?,
            raft: addresses()?,
        })
    }

    /// Starts a component without waiting for it: the first coordinator is not ready before the others run.
    pub(super) fn start(&mut self, component: Component, version: Version) -> Result<()> {
        let (name, coordinators) = (component.to_string(), self.coordinators.join(","));
        let invocations = match component {
            Component::Provider => vec![booting_provider(&self.provider)?],
            Component::Coordinator(at) => {
                let line = format!(
                    "coordinator --bootstrap --id={name} --data-dir={name} --listen={} --raft-bind={} \
                     --join-addr={coordinators} {COORDINATOR_TIMERS}",
                    self.coordinators[at], self.raft[at]
                );
                vec![Invocation::new(&name, line.split(' '))?]
            }
            Component::Shard(at) => {
                let shard = Invocation::shard(&name, &self.shards[at])?.flag("id", SIDES[at]);
                let shard =
                    shard.flag("provider-addr", &self.provider).flag("coordinator-addr", coordinators);
                vec![shard.with(SHARD_TIMERS.split(' '))]
            }
            Component::Operator(at) => {
                self.apply_manifests(at, version)?;
                let account = |name| self.clusters[at].plane.service_account(name, NAMESPACE);
                let operator = Invocation::operator(&name, SIDES[at], &self.shards[at], &account(OPERATOR)?)?
                    .with(["--rollup-interval=1s", "--reconnect-max-backoff=2s"])
                    .flag("bootstrap-template-file", format!("{}/bootstrap.tmpl", SIDES[at]));
                let controller = Invocation::pod_controller(&format!("{name}-pods"), &account(CONTROLLER)?)?;
                [operator, controller].map(Invocation::without_leader_election).into()
            }
        };
        for invocation in invocations {
            self.programs.0.push(self.launchers[version as usize].spawn(invocation)?);
        }
        self.versions.insert(component, version);
        Ok(())
    }

    pub(super) fn wait_ready(&mut self) -> Result<()> {
        self.programs.0.iter_mut().try_for_each(Program::wait_ready)
    }

    /// Gives a cluster the definitions and permissions of `version`, as `helm upgrade` and `helm rollback` do.
    fn apply_manifests(&self, at: usize, version: Version) -> Result<()> {
        let (plane, folder) = (&self.clusters[at].plane, self.folder.join(SIDES[at]));
        let is_first = !folder.join("bootstrap.tmpl").exists();
        let (verb, kubeconfig) = (if is_first { "install" } else { "upgrade" }, plane.admin().kubeconfig());
        self.launchers[version as usize].output(&[
            "crds",
            verb,
            "--kubeconfig",
            &kubeconfig.to_string_lossy(),
        ])?;
        for manifest in ["deploy/rbac/operator.yaml", "deploy/rbac/pod-controller.yaml"] {
            plane.admin().apply(&std::fs::read_to_string(self.sources[version as usize].join(manifest))?)?;
        }
        if is_first { admit_hosts(plane, &folder) } else { Ok(()) }
    }

    /// Stops a component with SIGTERM. It must exit with status 0.
    pub(super) fn stop(&mut self, component: Component) -> Result<()> {
        self.programs.stop(&component.to_string())
    }

    /// Waits until all replicas are reachable voters, and returns the leader.
    fn leader(&mut self) -> Result<Component> {
        self.until("a leader with two followers", |fleet| {
            let members = fleet.rows("raft members", &["role", "reachable"])?;
            ensure!(members.iter().filter(|member| *member == "follower true").count() == 2, "{members:?}");
            let leader = members.iter().position(|member| member == "leader true");
            leader.map(Component::Coordinator).context("no replica leads")
        })
    }

    /// Makes `replica` the leader: the other follower misses a write, and so cannot succeed the current leader.
    pub(super) fn elect(&mut self, replica: Component) -> Result<()> {
        let leader = self.leader()?;
        if leader == replica {
            return Ok(());
        }
        let mut all = (0..self.coordinators.len()).map(Component::Coordinator);
        let follower =
            all.find(|one| ![leader, replica].contains(one)).context("there is no third replica")?;
        let [of_leader, of_follower] = [leader, follower].map(|one| self.versions[&one]);
        self.stop(follower)?;
        self.register(of_leader, "missed")?;
        self.ctl(of_leader, "remove-provider --name missed")?;
        self.stop(leader)?;
        self.start(follower, of_follower)?;
        self.until("a new leader", |fleet| fleet.ctl(of_leader, "list-shards"))?;
        self.start(leader, of_leader)?;
        let elected = self.leader()?;
        ensure!(elected == replica, "{elected} leads instead of {replica}");
        Ok(())
    }

    /// Registers the provider under another name: a write to the coordinator that affects no machine.
    pub(super) fn register(&self, version: Version, name: &str) -> Result<()> {
        self.ctl(version, &format!("register-provider --name {name} --address {}", self.provider)).map(drop)
    }

    /// The output of that version's `bigfleet ctl`. `command` is split at spaces.
    pub(super) fn ctl(&self, version: Version, command: &str) -> Result<String> {
        let line = format!("ctl --coordinator={} --timeout=30 {command}", self.coordinators.join(","));
        self.launchers[version as usize].output(&Vec::from_iter(line.split(' ')))
    }

    /// The rows that `command` lists, each as its `fields` between spaces. Both versions of `ctl` must agree.
    pub(super) fn rows(&self, command: &str, fields: &[&str]) -> Result<Vec<String>> {
        let text = |row: &Value| {
            let field = |field| row.get(field).with_context(|| format!("{row} has no {field}"));
            let words = fields.iter().map(|name| Ok(field(*name)?.to_string().replace('"', "")));
            Ok(words.collect::<Result<Vec<_>>>()?.join(" "))
        };
        let list = |version| -> Result<Vec<String>> {
            let rows: Vec<Value> =
                serde_json::from_str(&self.ctl(version, &format!("{command} --output=json"))?)?;
            rows.iter().map(text).collect()
        };
        let (old, new) = (list(Version::Old)?, list(Version::New)?);
        ensure!(old == new, "`ctl {command}` of the release lists {old:?}, and the new one {new:?}");
        Ok(new)
    }

    /// Fails if either version of `ctl doctor` reports a failure.
    pub(super) fn doctor(&self) -> Result<()> {
        for shard in &self.shards {
            for version in [Version::Old, Version::New] {
                self.ctl(version, &format!("doctor --shard={shard} --provider={}", self.provider))?;
            }
        }
        Ok(())
    }

    /// Retries `look` until it succeeds. Fails at once if a process has exited.
    pub(super) fn until<T>(&mut self, what: &str, look: impl Fn(&Self) -> Result<T>) -> Result<T> {
        let check = |fleet: &mut Self| {
            fleet.clusters.iter_mut().try_for_each(|cluster| cluster.plane.check())?;
            fleet.programs.check()
        };
        check(self)?;
        retry(self, what, Instant::now() + TIMEOUT, check, |fleet| look(fleet))
    }
}
