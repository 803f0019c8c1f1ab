//! A cluster that never settles: services that are scaled and rolled out, a few large pods, and Jobs.

use std::collections::BTreeSet;

use bigfleet_cluster_sim::Rng;
use bigfleet_real_data::{Pod, lifetimes, web_services};

use crate::load::{App, Change, DAY, Kind, Load, replicas};
use crate::takeover::WARM_UP;

/// A service is scaled this often, in seconds.
const SCALE_EVERY: u64 = 300;
/// Some service rolls out this often on average, in seconds.
const ROLL_OUT_EVERY: u64 = 600;
/// A CI Job arrives this often on average, in seconds.
const CI_JOB_EVERY: u64 = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Jobs {
    None,
    /// The trace's arrivals at 24 times their rate, with their real lifetimes and `do-not-disrupt`.
    Traced,
    /// Jobs of up to two CPUs and eight minutes.
    Small,
}

/// The load of `seconds` after the warm-up. A seed gives the same services and large pods with every kind of Jobs.
pub(crate) fn load(rng: &mut Rng, jobs: Jobs, seconds: u64) -> Load {
    let mut apps = services(rng, seconds);
    let zero = u64::from(rng.range(118..=135)) * DAY;
    for one in lifetimes().into_iter().filter(|one| one.pod.gpus == 0) {
        if one.created < zero && zero < one.deleted {
            apps.push((one.pod, Kind::Traced, vec![(0, Change::Replicas(1))]));
        } else if jobs == Jobs::Traced && (zero..zero + 24 * seconds).contains(&one.created) {
            let kind = Kind::Protected(u32::try_from(one.deleted - one.created).unwrap_or(u32::MAX));
            apps.push((one.pod, kind, vec![(WARM_UP + (one.created - zero) % seconds, Change::Replicas(1))]));
        }
    }
    for _ in 0..if jobs == Jobs::Small { seconds / CI_JOB_EVERY } else { 0 } {
        let millicores = 500 << rng.range(0..=2);
        let (pod, start) = (Pod { millicores, mib: 2 * millicores, gpus: 0 }, WARM_UP + rng.bits() % seconds);
        apps.push((pod, Kind::Job(rng.range(60..=480)), vec![(start, Change::Replicas(1))]));
    }
    Load::new(apps)
}

/// Each web service in three sizes. Its replicas follow a trend with noise.
fn services(rng: &mut Rng, seconds: u64) -> Vec<App> {
    let between =
        |rng: &mut Rng, low: f64, high: f64| low + (high - low) * f64::from(rng.range(0..=10_000)) / 1e4;
    let mut apps = Vec::new();
    for (pod, factor) in web_services().into_iter().flat_map(|pod| [1, 4, 10].map(|factor| (pod, factor))) {
        let (level, trend) =
            (between(rng, 2.0, if factor < 10 { 20.0 } else { 10.0 }), between(rng, -0.35, 0.2));
        let pod =
            Pod { millicores: pod.millicores * factor, mib: (pod.mib * factor) << rng.range(0..=3), gpus: 0 };
        let (mut changes, mut noise) = (vec![(0, replicas(level, 2))], 1.0);
        let first = rng.bits() % SCALE_EVERY;
        for second in (0..seconds / SCALE_EVERY).map(|turn| first + turn * SCALE_EVERY) {
            noise = 1.0 + (noise - 1.0) / 2.0 + between(rng, -0.12, 0.12);
            changes.push((
                WARM_UP + second,
                replicas(level * noise * (1.0 + trend * second as f64 / 3600.0), 2),
            ));
        }
        apps.push((pod, Kind::Service { has_budget: true }, changes));
    }
    let mut rolling = BTreeSet::new();
    while (rolling.len() as u64) < (seconds / ROLL_OUT_EVERY).min(apps.len() as u64) {
        rolling.insert(rng.index(apps.len()));
    }
    for at in rolling {
        apps[at].2.push((WARM_UP + rng.bits() % seconds, Change::Rollout));
    }
    apps
}
