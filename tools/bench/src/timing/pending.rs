//! Measures the path from mixed CapacityRequests to actions: the operator's aggregation, wire validation and
//! the engine.

mod fit;
pub(super) mod units;

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context, Result};
use bigfleet_engine::{Decisions, Engine, Event, Policy};
use bigfleet_operator::objects::{CapacityRequest, CoLocation, LabelSelector, Uid};
use bigfleet_proto::v1alpha1::ClusterCapacityNeeds;
use bigfleet_proto::validate;
use bigfleet_types::{ClusterId, MachineState, keys};

pub use self::fit::{Fit, fit};
use super::{Laps, Made, Run, rollup};
use crate::catalogue::ZONES;
use crate::compare::{Recorded, Timed};
use crate::factory::{Factory, Model};
use crate::realistic::amounts;
use crate::synthetic::{model, priced};
use crate::workload::{Emit, START};

pub(super) const WHAT: &str = "requests in memory to actions: aggregation, rows, validation, the engine";
pub(super) const NONE: Recorded = Recorded::none(Timed::Cold, "none");

const TYPES: usize = 400;
/// Quota slots of one type in one zone.
const SLOTS: usize = 100;
const RECORDS: u64 = (TYPES * ZONES.len() * SLOTS) as u64;
const ARCH_KEY: &str = "kubernetes.io/arch";
const ARCHITECTURES: [&str; 2] = ["amd64", "arm64"];

pub(super) fn run(pods: u64) -> Result<Run> {
    Ok(decide(pods)?.0)
}

fn decide(pods: u64) -> Result<(Run, Decisions)> {
    let mut engine = filled();
    let requests: Vec<_> = (0..pods).map(request).collect();
    let cluster = ClusterId::trusted("cluster");

    let (aggregate, rows, [aggregating, rolling_up]) = rollup::aggregate(&requests);
    let mut laps = Laps::begin();
    let message = ClusterCapacityNeeds {
        cluster_id: cluster.to_string(),
        timestamp_unix_nanos: START.0,
        needs: rows.needs,
        ..ClusterCapacityNeeds::default()
    };
    let needs = validate::rollup::accept(&cluster, &message)
        .context("the shard refuses the benchmark's roll-up")?
        .needs;
    let gate = laps.end();
    engine.apply(Event::Demand { cluster: cluster.clone(), rows: needs, at: START });
    engine.apply(Event::Heard(cluster));
    let apply = laps.end();
    let decisions = engine.decide(START);
    let decide = laps.end();

    anyhow::ensure!(aggregate.len() == requests.len(), "the operator skips requests of the benchmark");
    let unmet = decisions.verdicts.iter().filter(|verdict| !verdict.satisfied).count();
    anyhow::ensure!(unmet == 0, "{unmet} rows of the benchmark are not served: it has too few machines");
    let made = Made {
        records: RECORDS,
        needs: message.needs.len() as u64,
        gangs: message.needs.iter().filter(|row| !row.group.is_empty()).count() as u64,
        pods: Some(pods),
        actions: decisions.actions.len() as u64,
        ..Made::default()
    };
    let parts = vec![
        ("aggregate", aggregating),
        ("rows", rolling_up),
        ("gate", gate),
        ("apply", apply),
        ("decide", decide),
    ];
    Ok((Run { parts, made }, decisions))
}

fn filled() -> Engine {
    let mut engine = Engine::new(Policy::default());
    machines(&mut |event| engine.apply(event));
    engine.decide(START);
    engine
}

/// 400 instance types of 1 to 256 cores in three zones, each with quota for 100.
fn machines(emit: Emit<'_>) {
    let mut factory = Factory::new();
    for number in 0..TYPES {
        let cores = i64::try_from(1usize << (number % 9)).unwrap_or(1);
        let memory = cores * 1024 * i64::try_from(2 + number % 3 * 3).unwrap_or(2);
        for zone in ZONES {
            let base = model(&format!("type-{number:03}"), zone, None, amounts(cores * 1000, memory, 0));
            let mut model: Model = priced(base, cores);
            model.labels.insert(Arc::from(ARCH_KEY), Arc::from(ARCHITECTURES[number % 2]));
            (0..SLOTS).for_each(|_| emit(factory.make(&model, MachineState::Speculative, None)));
        }
    }
}

/// Where a pod may run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Constraint {
    None,
    /// Spread evenly over the zones.
    Spread,
    Zone(&'static str),
    Architecture(&'static str),
    /// In one zone with the nine other pods of this gang.
    Gang(u64),
}

/// One pending pod.
#[derive(Debug, Clone, Copy)]
struct Pod {
    millicores: i64,
    mebibytes: i64,
    constraint: Constraint,
}

impl Pod {
    /// A fifth of the pods has each constraint; there are 30 shapes.
    fn numbered(number: u64) -> Self {
        let nth = number / 5;
        let constraint = match number % 5 {
            0 => Constraint::None,
            1 => Constraint::Spread,
            2 => Constraint::Zone(cycled(&ZONES, nth)),
            3 => Constraint::Architecture(cycled(&ARCHITECTURES, nth)),
            _ => Constraint::Gang(nth / 10),
        };
        Self {
            millicores: cycled(&[100, 250, 500, 1000, 1500], nth),
            mebibytes: cycled(&[100, 256, 512, 1024, 2048, 4096], nth / 5),
            constraint,
        }
    }

    fn requests(&self) -> BTreeMap<String, String> {
        amounts(self.millicores, self.mebibytes, 0).to_strings()
    }
}

fn cycled<T: Copy>(list: &[T], number: u64) -> T {
    list[usize::try_from(number).unwrap_or(0) % list.len()]
}

fn request(number: u64) -> CapacityRequest {
    let pod = Pod::numbered(number);
    let mut request = CapacityRequest {
        uid: Uid::from(format!("00000000-0000-4000-8000-{number:012}")),
        namespace: "apps".to_owned(),
        name: format!("pod-{number}"),
        resources: pod.requests(),
        priority: 1000,
        interruption_penalty: Some("1024".to_owned()),
        reclamation_penalty: Some("1024".to_owned()),
        ..CapacityRequest::default()
    };
    let only = |key: &str, value: &str| vec![(key.to_owned(), "In".to_owned(), vec![value.to_owned()])];
    match pod.constraint {
        Constraint::None => {}
        Constraint::Spread => {
            request.topology_spread = vec![(keys::ZONE.to_owned(), 1, "DoNotSchedule".to_owned())];
        }
        Constraint::Zone(zone) => request.requirements = only(keys::ZONE, zone),
        Constraint::Architecture(architecture) => request.requirements = only(ARCH_KEY, architecture),
        Constraint::Gang(gang) => {
            let gang = BTreeMap::from([("gang".to_owned(), format!("gang-{gang}"))]);
            let selector = LabelSelector { match_labels: gang, match_expressions: Vec::new() };
            request.co_location =
                Some(CoLocation { topology_key: keys::ZONE.to_owned(), selector: Some(selector) });
        }
    }
    request
}
