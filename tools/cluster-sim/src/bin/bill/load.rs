//! The pods of one cluster, as apps with a schedule. `day` and `hour` generate them.

use std::collections::VecDeque;
use std::time::Duration;

use anyhow::Result;
use bigfleet_cluster_sim::{Workload, World};
use bigfleet_real_data::Pod;
use serde::Serialize;
use serde_json::{Value, json};

/// Millicores and MiB.
pub(crate) type Size = [f64; 2];

/// The millicores and MiB of a network plugin, a proxy and a log collector.
pub(crate) const DAEMONS: [[u32; 2]; 3] = [[50, 64], [100, 64], [100, 256]];
pub(crate) const DAY: u64 = 24 * 3600;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(crate) enum Kind {
    /// A Deployment of a web service. It may have a PodDisruptionBudget of one pod.
    Service { has_budget: bool },
    /// A Deployment with one pod of the trace.
    Traced,
    /// A Job that runs for this many seconds.
    Job(u32),
    /// A Deployment with one `do-not-disrupt` pod, which is deleted when that has run for this many seconds.
    Protected(u32),
}

#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) enum Change {
    /// The first creates the app, and 0 deletes it.
    Replicas(u32),
    Rollout,
}

/// An app's pod and kind, and its changes with their seconds.
pub(crate) type App = (Pod, Kind, Vec<(u64, Change)>);

/// Each app is named `a` and its position.
pub(crate) struct Load {
    /// Each with the replicas that were last applied.
    apps: Vec<(Pod, Kind, u32)>,
    /// The changes to come, each with its second and its app.
    changes: VecDeque<(u64, usize, Change)>,
    /// The protected apps that exist, each with the second of its end once its pod runs.
    protected: Vec<(usize, u32, Option<u64>)>,
}

impl Load {
    pub(crate) fn new(apps: Vec<App>) -> Self {
        let of_app = |(at, (.., changes)): (usize, &App)| {
            Vec::from_iter(changes.iter().map(|(second, change)| (*second, at, *change)))
        };
        let mut changes = Vec::from_iter(apps.iter().enumerate().flat_map(of_app));
        changes.sort_by_key(|(second, at, _)| (*second, *at));
        let apps = apps.into_iter().map(|(pod, kind, _)| (pod, kind, 0)).collect();
        Self { apps, changes: changes.into(), protected: Vec::new() }
    }

    /// The pods with which it begins.
    pub(crate) fn first_pods(&self) -> Vec<Pod> {
        let pods = |(_, at, change): &(u64, usize, Change)| match change {
            Change::Replicas(replicas) => vec![self.apps[*at].0; *replicas as usize],
            Change::Rollout => Vec::new(),
        };
        self.changes.iter().take_while(|(second, ..)| *second == 0).flat_map(pods).collect()
    }

    /// Makes the changes that are due.
    pub(crate) fn advance(&mut self, world: &mut World, cluster: usize) -> Result<()> {
        let now = world.elapsed().as_secs();
        for (at, seconds, end) in self.protected.iter_mut().filter(|(.., end)| end.is_none()) {
            *end = world.node_of(cluster, &format!("a{at}-")).map(|_| now + u64::from(*seconds));
        }
        for (at, ..) in self.protected.extract_if(.., |(.., end)| end.is_some_and(|end| end <= now)) {
            self.changes.push_front((now, at, Change::Replicas(0)));
        }
        while let Some((_, at, change)) = self.changes.pop_front_if(|(second, ..)| *second <= now) {
            match change {
                Change::Replicas(replicas) => self.scale(world, cluster, at, replicas)?,
                Change::Rollout => world.kubectl(cluster, &format!("rollout restart deployment a{at}"))?,
            }
        }
        Ok(())
    }

    fn scale(&mut self, world: &mut World, cluster: usize, at: usize, replicas: u32) -> Result<()> {
        let (pod, kind, before) = &mut self.apps[at];
        let (name, cpu) = (format!("a{at}"), format!("{}m", pod.millicores));
        let deployment = Workload::deployment(&name, replicas, &cpu);
        let new = match (std::mem::replace(before, replicas), replicas, *kind) {
            (before, ..) if before == replicas => return Ok(()),
            (0, _, Kind::Job(seconds)) => Workload::job(&name, replicas, &cpu, seconds),
            (0, _, Kind::Service { has_budget: true }) => deployment.budget(1),
            (0, _, Kind::Protected(seconds)) => {
                self.protected.push((at, seconds, None));
                deployment.annotation("karpenter.sh/do-not-disrupt", "true")
            }
            (0, ..) => deployment,
            // It ends by itself.
            (_, _, Kind::Job(_)) => return Ok(()),
            (_, 0, _) => return world.kubectl(cluster, &format!("delete deployment {name}")),
            _ => return world.kubectl(cluster, &format!("scale deployment {name} --replicas={replicas}")),
        };
        world.apply(cluster, &new.request("memory", &format!("{}Mi", pod.mib)).manifests())
    }

    /// The app of the pod with this name.
    pub(crate) fn app_of(pod: &str) -> Option<usize> {
        pod.strip_prefix('a')?.split('-').next()?.parse().ok()
    }

    /// The sum of the requests of one pod for each of these apps.
    pub(crate) fn size(&self, apps: &[usize]) -> Size {
        let pods = apps.iter().filter_map(|app| self.apps.get(*app)).map(|(pod, ..)| pod);
        pods.fold([0.0; 2], |[cpu, memory], pod| {
            [cpu + f64::from(pod.millicores), memory + f64::from(pod.mib)]
        })
    }

    pub(crate) fn is_service(&self, app: usize) -> bool {
        matches!(self.apps.get(app), Some((_, Kind::Service { .. }, _)))
    }

    /// The apps with their present replicas, and the changes that are still to come.
    pub(crate) fn describe(&self) -> Value {
        let app = |(pod, kind, replicas): &(Pod, Kind, u32)| json!({"millicores": pod.millicores, "mib": pod.mib, "kind": kind, "replicas": replicas});
        json!({"daemons": DAEMONS, "apps": Vec::from_iter(self.apps.iter().map(app)), "changes": self.changes})
    }

    /// The mean of the requested CPUs until `end`, by the changes that are still to come.
    pub(crate) fn mean_cpus(&self, end: Duration) -> f64 {
        let (mut replicas, mut sum) = (vec![0.0; self.apps.len()], 0.0);
        for (second, at, change) in &self.changes {
            let Change::Replicas(new) = *change else { continue };
            let added = f64::from(new) - std::mem::replace(&mut replicas[*at], new.into());
            sum +=
                added * f64::from(self.apps[*at].0.millicores) * end.as_secs().saturating_sub(*second) as f64;
        }
        sum / 1000.0 / end.as_secs_f64()
    }
}

pub(crate) fn create_daemon_sets(world: &mut World, cluster: usize) -> Result<()> {
    DAEMONS.into_iter().enumerate().try_for_each(|(at, [cpu, memory])| {
        let set = Workload::daemon_set(&format!("daemon{at}"), &format!("{cpu}m"));
        world.apply(cluster, &set.request("memory", &format!("{memory}Mi")).manifests())
    })
}

/// A number of replicas, of at least `least`.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "between 1 and the pod count")]
pub(crate) fn replicas(wanted: f64, least: u32) -> Change {
    Change::Replicas((wanted.round() as u32).max(least))
}
