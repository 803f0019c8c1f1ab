//! Web services with a daily cycle, and the arrivals and departures of a production trace.

use std::f64::consts::PI;

use bigfleet_cluster_sim::Rng;
use bigfleet_real_data::{Source, lifetimes, shapes};

use crate::load::{Change, DAY, Kind, Load, replicas};

/// A service is scaled this often, in seconds.
const SCALE_EVERY: u64 = 600;
/// The days of the trace on which a run may begin. It has few pods before them.
const BUSY_DAYS: std::ops::RangeInclusive<u32> = 118..=138;

/// About a third of the `pods` stay for the night. The cycle is shifted by the part `shift` of a day, and the run lasts
/// `seconds`.
pub(crate) fn load(rng: &mut Rng, pods: u32, shift: f64, seconds: u64) -> Load {
    let mut apps = Vec::new();
    for (pod, count) in shapes(Source::Web, pods as usize, rng.range(0..=u32::MAX - 1).into()) {
        let (peak, offset) = (f64::from(count), u64::from(rng.range(0..=19)) * 30);
        let night = peak * f64::from(rng.range(50..=150)) / 300.0;
        let change = |turn: u64| {
            let second = (turn * SCALE_EVERY).saturating_sub(offset);
            let height = (PI * (second as f64 / DAY as f64 + shift)).sin().powi(2);
            (second, replicas(night + (peak - night) * height, 1))
        };
        apps.push((
            pod,
            Kind::Service { has_budget: false },
            (0..=seconds / SCALE_EVERY).map(change).collect(),
        ));
    }
    let zero = u64::from(rng.range(BUSY_DAYS)) * DAY;
    for one in lifetimes() {
        if one.pod.gpus == 0 && one.deleted > zero && one.created < zero + seconds {
            let (start, end) = (one.created.saturating_sub(zero), one.deleted - zero);
            let kind = if one.is_best_effort {
                Kind::Job(u32::try_from(end - start).unwrap_or(u32::MAX))
            } else {
                Kind::Traced
            };
            apps.push((one.pod, kind, vec![(start, Change::Replicas(1)), (end, Change::Replicas(0))]));
        }
    }
    Load::new(apps)
}
