//! Runs the steps of a case file and checks the outcome.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use bigfleet_case_file::{Figure, Step};

use super::super::world::name;
use super::cluster::Cluster;
use super::file::Case;
use super::setup::Setup;
use super::testbed::Testbed;
use crate::workspace;

const NOTICES: &str = "spot-notices";

/// Runs the case, and returns its final figures if all expectations hold.
pub(super) fn run(case: &Case, setup: &Setup<'_>) -> Result<String> {
    Testbed::new(setup, &["e2e"], &case.header.fleet)?.run(|bed| {
        if case.header.real_time {
            bed.use_real_time();
        }
        if let Some(text) = &case.header.disruption {
            std::fs::write(setup.folder.join("disruption.yaml"), text)?;
            bed.operator_args.push("--disruption-file=disruption.yaml");
        }
        if case.has_reservations {
            bed.clusters[0].install_reservations()?;
        }
        for file in &case.rights {
            let rights = workspace::root().join("deploy/rbac").join(file);
            bed.clusters[0].kubectl().run(&["apply", "-f", &rights.to_string_lossy()])?;
        }
        for step in &case.header.steps {
            bed.log(&format!("{step:?}"))?;
            take(step, case, bed).with_context(|| format!("step {step:?}"))?;
        }
        let figure = judge(case, bed)?;
        bed.check_rights()?;
        Ok(figure.to_string())
    })
}

fn take(step: &Step, case: &Case, bed: &mut Testbed) -> Result<()> {
    let cluster = &bed.clusters[0];
    match step {
        Step::Start => {
            let notices = ["provider", "--spot-notices", NOTICES].map(str::to_owned).to_vec();
            let notices = case.header.steps.contains(&Step::Interrupt).then_some(notices);
            bed.start(&Vec::from_iter(case.header.flags.iter().cloned().chain(notices)))
        }
        Step::Interrupt => {
            let first = cluster.nodes.iter().map(name).min().context("there is no Node")?;
            Ok(std::fs::write(bed.folder.join(NOTICES), first.trim_start_matches("node-"))?)
        }
        Step::Apply(stage) => {
            let (file, selector) = (case.path.to_string_lossy(), format!("stage={stage}"));
            cluster.kubectl().run(&["apply", "--validate=false", "-f", &file, "-l", &selector]).map(drop)
        }
        Step::Running(count) => {
            bed.until(&format!("{count} running pods"), |bed| Ok(bed.clusters[0].running().count() == *count))
        }
        Step::Settle(time) => bed.settle(*time),
        Step::Wait(time) => bed.wait(*time),
        Step::Kubectl(args) => {
            let first = cluster.nodes.iter().map(name).min();
            let args = args.iter().map(|arg| if arg == "NODE" { first } else { Some(arg.as_str()) });
            let args: Vec<&str> = args.collect::<Option<_>>().context("there is no Node")?;
            bed.log(&cluster.kubectl().run(&args)?)
        }
        Step::Until(test, time) => {
            let held = bed.poll(*time, |bed| Ok(test.holds(&bed.figure(0)?)))?;
            bed.log(&format!("{test} {}", if held { "holds" } else { "was not reached in time" }))
        }
        Step::Reach(test) => bed.until(&test.to_string(), |bed| Ok(test.holds(&bed.figure(0)?))),
        Step::Check(tests) => {
            bed.tick()?;
            let figure = bed.figure(0)?;
            tests
                .iter()
                .find(|test| !test.holds(&figure))
                .map_or(Ok(()), |test| bail!("not {test}: {figure}"))
        }
        Step::Mark => bed.tick().map(|()| bed.clusters[0].mark()),
        Step::Told(app, words) => bed.until("the Event", |bed| is_told(&bed.clusters[0], app, words)),
        Step::Track(app) => bed.clusters[0].track(app),
        Step::Outage(zone) => bed.fail_zone(zone),
        Step::Restart(program, flags) => bed.kill_and_restart(program, flags),
    }
}

/// Whether `kubectl describe pod` shows an Event of BigFleet's that contains all of `words`.
fn is_told(cluster: &Cluster, app: &str, words: &[String]) -> Result<bool> {
    let machine = cluster.nodes.iter().map(name).min().and_then(|node| node.strip_prefix("node-"));
    let words = || words.iter().map(|word| machine.filter(|_| word == "MACHINE").unwrap_or(word));
    let text = cluster.kubectl().run(&["describe", "pod", "-l", &format!("app={app}")])?;
    let events = text.split_once("\nEvents:").map_or("", |(_, events)| events);
    Ok(events.lines().any(|line| line.contains("bigfleet") && words().all(|word| line.contains(word))))
}

/// Waits until the expectations hold and the cluster has been unchanged for as long as the last step
/// required.
///
/// A slow machine may need longer than the steps allow. A counter above its bound fails immediately. A case in
/// real time gets no extra time, because its deadlines are part of the outcome.
fn judge(case: &Case, bed: &mut Testbed) -> Result<Figure> {
    let quiet = if let Some(Step::Settle(time)) = case.header.steps.last() { *time } else { Duration::ZERO };
    let mut figure = Figure::default();
    let result = bed.until("the right outcome", |bed| {
        figure = bed.figure(0)?;
        if let Some(test) = case.header.expect.iter().find(|test| test.is_exceeded(&figure)) {
            bail!("{test} can no longer hold");
        }
        match case.header.expect.iter().find(|test| !test.holds(&figure)) {
            Some(test) if case.header.real_time => bail!("{test} does not hold after the last step"),
            Some(_) => Ok(false),
            None => Ok(case.header.real_time || bed.is_quiet_for(quiet)),
        }
    });
    let expected: Vec<String> = case.header.expect.iter().map(ToString::to_string).collect();
    result.with_context(|| format!("{figure} (expected {})", expected.join(" ")))?;
    Ok(figure)
}
