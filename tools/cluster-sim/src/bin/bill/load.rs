//! The pods of one cluster: web services with a daily cycle, and the arrivals and departures of a production trace.

use std::f64::consts::PI;
use std::time::Duration;

use anyhow::Result;
use bigfleet_cluster_sim::{Rng, Workload, World};
use bigfleet_real_data::{Pod, Source, lifetimes, shapes};

/// Millicores and MiB.
pub(crate) type Size = [f64; 2];

/// The millicores and MiB of a network plugin, a proxy and a log collector.
pub(crate) const DAEMONS: [[u32; 2]; 3] = [[50, 64], [100, 64], [100, 256]];
const DAY: u64 = 24 * 3600;
/// A service is scaled this often, in seconds.
const SCALE_EVERY: u64 = 600;
/// The days of the trace on which a run may begin. It has few pods before them.
const BUSY_DAYS: std::ops::RangeInclusive<u32> = 118..=138;

enum Kind {
    /// A Deployment, with its replicas at night and at its peak.
    Service { night: f64, peak: f64, offset: u64 },
    /// A pod of the trace, with the seconds of its start and end. A best-effort one is a Job, any other a Deployment.
    Traced { start: u64, end: u64, is_job: bool },
}

struct App {
    pod: Pod,
    kind: Kind,
    /// As last applied.
    replicas: u32,
}

/// Each app is named `a` and its position.
pub(crate) struct Load {
    apps: Vec<App>,
    /// The part of a day by which its cycle is shifted.
    shift: f64,
    end: Duration,
}

impl Load {
    /// About a third of the `pods` stay for the night.
    pub(crate) fn new(rng: &mut Rng, pods: u32, shift: f64, end: Duration) -> Self {
        let mut apps = Vec::new();
        for (pod, count) in shapes(Source::Web, pods as usize, rng.range(0..=u32::MAX - 1).into()) {
            let (peak, offset) = (f64::from(count), u64::from(rng.range(0..=19)) * 30);
            let night = peak * f64::from(rng.range(50..=150)) / 300.0;
            apps.push(App { pod, kind: Kind::Service { night, peak, offset }, replicas: 0 });
        }
        let zero = u64::from(rng.range(BUSY_DAYS)) * DAY;
        for one in lifetimes().into_iter().filter(|one| one.pod.gpus == 0) {
            if one.deleted > zero && one.created < zero + end.as_secs() {
                let (start, end) = (one.created.saturating_sub(zero), one.deleted - zero);
                let kind = Kind::Traced { start, end, is_job: one.is_best_effort };
                apps.push(App { pod: one.pod, kind, replicas: 0 });
            }
        }
        Self { apps, shift, end }
    }

    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "between 1 and the pod count"
    )]
    fn replicas(&self, app: &App, second: u64) -> u32 {
        match app.kind {
            Kind::Service { night, peak, offset } => {
                let scaled_at = second.saturating_sub((second + offset) % SCALE_EVERY);
                let height = (PI * (scaled_at as f64 / DAY as f64 + self.shift)).sin().powi(2);
                (night + (peak - night) * height).round().max(1.0) as u32
            }
            Kind::Traced { start, end, .. } => (start..end).contains(&second).into(),
        }
    }

    /// Makes the changes that are due.
    pub(crate) fn advance(&mut self, world: &mut World, cluster: usize) -> Result<()> {
        let second = world.elapsed().as_secs();
        for (at, [cpu, memory]) in DAEMONS.into_iter().enumerate().filter(|_| second == 0) {
            let set = Workload::daemon_set(&format!("daemon{at}"), &format!("{cpu}m"));
            world.apply(cluster, &set.request("memory", &format!("{memory}Mi")).manifests())?;
        }
        for at in 0..self.apps.len() {
            let (name, replicas) = (format!("a{at}"), self.replicas(&self.apps[at], second));
            let App { pod, kind, replicas: before } = &mut self.apps[at];
            let cpu = format!("{}m", pod.millicores);
            let new = match (std::mem::replace(before, replicas), replicas, &*kind) {
                (0, 1, Kind::Traced { start, end, is_job: true }) => {
                    Workload::job(&name, 1, &cpu, u32::try_from(end - start)?)
                }
                (0, 1.., _) => Workload::deployment(&name, replicas, &cpu),
                (1, 0, Kind::Traced { is_job: false, .. }) => {
                    world.kubectl(cluster, &format!("delete deployment {name}"))?;
                    continue;
                }
                (before, _, Kind::Service { .. }) if before != replicas => {
                    world.kubectl(cluster, &format!("scale deployment {name} --replicas={replicas}"))?;
                    continue;
                }
                _ => continue,
            };
            world.apply(cluster, &new.request("memory", &format!("{}Mi", pod.mib)).manifests())?;
        }
        Ok(())
    }

    fn app(&self, pod: &str) -> Option<&App> {
        self.apps.get(pod.strip_prefix('a')?.split('-').next()?.parse::<usize>().ok()?)
    }

    /// The requests of the pod with this name.
    pub(crate) fn size(&self, pod: &str) -> Option<Size> {
        self.app(pod).map(|app| [app.pod.millicores, app.pod.mib].map(f64::from))
    }

    pub(crate) fn is_traced(&self, pod: &str) -> bool {
        self.app(pod).is_some_and(|app| matches!(app.kind, Kind::Traced { .. }))
    }

    /// The mean of the requested CPUs over the run.
    pub(crate) fn mean_cpus(&self) -> f64 {
        let minutes = self.end.as_secs() / 60;
        let at = |minute: u64| -> f64 {
            let of_app = |app: &App| f64::from(self.replicas(app, 60 * minute) * app.pod.millicores);
            self.apps.iter().map(of_app).sum()
        };
        (0..minutes).map(at).sum::<f64>() / 1000.0 / minutes as f64
    }
}
