//! The same pending pods through an operator with placement, which lists them as units.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bigfleet_engine::{Decisions, Event};
use bigfleet_kubernetes::observe;
use bigfleet_operator::io::Input;
use bigfleet_proto::validate::rollup::Ingest;
use bigfleet_types::keys;
use serde_json::json;

use super::{ARCH_KEY, Constraint, Pod, RECORDS, filled};
use crate::factory::cluster;
use crate::operator::driver::Driver;
use crate::operator::objects::Template;
use crate::timing::{Laps, Made, Run};
use crate::workload::START;

pub(crate) const WHAT: &str = "pods and requests in memory to actions: the operator's model and plans, rows with units, validation, the engine";

pub(crate) fn run(pods: u64) -> Result<Run> {
    Ok(decide(pods)?.0)
}

pub(super) fn decide(pods: u64) -> Result<(Run, Decisions)> {
    let mut engine = filled();
    let mut observations = Vec::new();
    for number in 0..pods {
        let template = template(Pod::numbered(number), number / 5 % 30)?;
        let pod = template.pod(number, None);
        observations.extend(observe::pod(&pod).map(Input::from));
        observations.extend(observe::request(&Template::request(&pod, true)?));
    }
    let mut driver = Driver::new();
    driver.rollups = Some(Vec::new());
    // The pods arrive at a running operator. After a restart, spread pods would wait for the shard's verdicts.
    driver.connect([])?;
    driver.pass(Duration::from_secs(1))?;

    let mut laps = Laps::begin();
    observations.into_iter().for_each(|observation| driver.observe(observation));
    let observe = laps.end();
    // Pods with zone spread are listed by the plan that follows the shard's list of zones.
    let deadline = driver.now.after(Duration::from_secs(60));
    while driver.listed_pods < pods && driver.now < deadline {
        driver.pass(Duration::from_millis(250))?;
    }
    let plan = laps.end();
    let (mut ingest, refused) = (Ingest::default(), "the shard refuses the benchmark's roll-up");
    let mut updates = Vec::new();
    for rollup in driver.rollups.take().into_iter().flatten() {
        updates.push(ingest.accept(&cluster(0), &rollup).context(refused)?);
    }
    let gate = laps.end();
    for update in updates {
        let rows = update.changed.iter().map(|row| (row.need.clone(), row.demand().cloned())).collect();
        engine.apply(Event::DemandChanged {
            cluster: cluster(0),
            changed: rows,
            removed: update.removed,
            at: START,
        });
    }
    engine.apply(Event::Heard(cluster(0)));
    let apply = laps.end();
    let decisions = engine.decide(START);
    let decide = laps.end();

    ensure!(driver.listed_pods == pods, "the operator lists {} of {pods} pods", driver.listed_pods);
    let made = Made {
        records: RECORDS,
        needs: decisions.verdicts.iter().count() as u64,
        gangs: decisions.verdicts.iter().filter(|row| row.need.profile.same().is_some()).count() as u64,
        pods: Some(pods),
        actions: decisions.actions.len() as u64,
        ..Made::default()
    };
    let parts =
        vec![("observe", observe), ("plan", plan), ("gate", gate), ("apply", apply), ("decide", decide)];
    Ok((Run { parts, made }, decisions))
}

/// Pods of one shape and constraint belong to one ReplicaSet.
fn template(pod: Pod, shape: u64) -> Result<Template> {
    let (app, constraint) = match pod.constraint {
        Constraint::None => ("plain".to_owned(), json!({})),
        Constraint::Spread => ("spread".to_owned(), Template::zone_spread("spread")),
        Constraint::Zone(zone) => (zone.to_owned(), json!({"nodeSelector": {keys::ZONE: zone}})),
        Constraint::Architecture(name) => (name.to_owned(), json!({"nodeSelector": {ARCH_KEY: name}})),
        Constraint::Gang(gang) => {
            let app = format!("gang-{gang}");
            let affinity = Template::affinity("podAffinity", &app, keys::ZONE);
            (app, affinity)
        }
    };
    Template::new("apps", &app, ("ReplicaSet", &format!("{app}-{shape}")), &pod.requests(), constraint)
}
