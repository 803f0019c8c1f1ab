//! Plays case files.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use bigfleet_case_file::{Expectation, Header, Step};
use bigfleet_input::Limits;
use serde_json::Value;

use crate::class::MachineClass;
use crate::history::Event;
use crate::settings::Settings;
use crate::time::seconds;
use crate::world::{Process, World};

/// How long `running`, `reach`, `told` and `settle` steps may take.
const STEP_LIMIT: Duration = seconds(300);
/// The runner for real control planes waits until every process is ready.
const START_UP: Duration = seconds(4);

/// A parsed case file.
#[derive(Debug, Clone)]
pub struct Case {
    settings: Settings,
    header: Header,
    manifests: Vec<Value>,
}

impl Case {
    /// Reads the `# fleet:`, `# flags:`, `# disruption:`, `# step:` and `# expect:` lines and the manifests of a case file.
    ///
    /// # Errors
    /// A line is malformed, or names a flag that the simulator does not have.
    pub fn parse(text: &str) -> Result<Self> {
        let header = Header::parse(text)?;
        let fleet =
            header.fleet.iter().map(MachineClass::of_case).collect::<Result<_>>().context("# fleet")?;
        set_flags(&mut World::new(Settings::default())?, &header.flags)?;
        let manifests =
            bigfleet_input::manifests(text, Limits::SETTINGS).context("the manifests cannot be read")?;
        Ok(Self { settings: Settings { fleet, ..Settings::default() }, header, manifests })
    }

    /// Plays the case with the delays of one seed. Even seeds use `--pod-demand`, and odd ones the pod controller.
    ///
    /// # Errors
    /// A step failed or the expectation does not hold. The message begins with the timeline.
    pub fn play(&self, seed: u64) -> Result<()> {
        let mut world = World::new(Settings { seed, ..self.settings.clone() })?;
        set_flags(&mut world, &self.header.flags)?;
        world.set_disruption_file(self.header.disruption.as_deref().unwrap_or("{}"))?;
        world.set_pod_demand(seed.is_multiple_of(2));
        let outcome = Step::Check(self.header.expect.clone());
        let mut steps = self.header.steps.iter().chain([&outcome]);
        let played =
            steps.try_for_each(|step| self.step(&mut world, step).with_context(|| format!("{step:?}")));
        played.with_context(|| format!("{}{}seed {seed}", world.timeline(), world.summary()))
    }

    fn step(&self, world: &mut World, step: &Step) -> Result<()> {
        match step {
            Step::Start => {
                world.start_all();
                world.run_for(START_UP)?;
            }
            Step::Apply(stage) => {
                let staged = self.manifests.iter().filter(|one| one["metadata"]["labels"]["stage"] == *stage);
                world.apply(0, &staged.cloned().collect::<Vec<_>>())?;
            }
            Step::Running(count) => world.run_until(STEP_LIMIT, |world| world.running(0) == *count)?,
            Step::Settle(time) => world.settle(*time, STEP_LIMIT)?,
            Step::Wait(time) => world.run_for(*time)?,
            Step::Reach(test) => world.run_until(STEP_LIMIT, |world| {
                // On the real control plane, a machine counts until its Node is gone.
                holds(world, test) && world.node_objects(0).count() == world.nodes(0).len()
            })?,
            Step::Until(test, time) => {
                // The time may pass, because only the `# expect:` line decides.
                let end = world.now.after(*time);
                while !holds(world, test) && world.step(end)? {}
            }
            Step::Check(tests) => {
                world.expect(0, &Vec::from_iter(tests.iter().map(ToString::to_string)).join(" "))?
            }
            Step::Mark => world.mark(0),
            Step::Told(app, words) => world.run_until(STEP_LIMIT, |world| is_told(world, app, words))?,
            Step::Track(app) => world.track(0, app),
            Step::Outage(zone) => world.fail_zone(zone),
            Step::Interrupt => {
                world.announce_interruption(world.nodes(0).first().context("there is no Node")?)
            }
            Step::Restart(program, flags) => restart(world, program, flags)?,
            Step::Kubectl(words) => {
                let first = world.nodes(0).into_iter().next().unwrap_or_default();
                world.kubectl(
                    0,
                    &shlex::try_join(words.iter().map(String::as_str))?.replace("NODE", &first),
                )?;
            }
        }
        Ok(())
    }
}

fn holds(world: &World, test: &Expectation) -> bool {
    test.holds(&world.figure(0).0)
}

fn is_told(world: &World, app: &str, words: &[String]) -> bool {
    let machine = world.nodes(0).first().and_then(|node| world.machine_of(node)).map(|one| one.id.as_str());
    let words = || words.iter().map(|word| machine.filter(|_| word == "MACHINE").unwrap_or(word));
    let is_of_app = |name: &str| {
        let pod = world.sites[0].cluster.pods.get(name);
        pod.is_some_and(|pod| pod.labels().get("app").is_some_and(|label| label == app))
    };
    world.history().iter().any(|entry| {
        matches!(&entry.event, Event::Told { object, .. } if is_of_app(object))
            && words().all(|word| entry.event.to_string().contains(word))
    })
}

/// Each line is a program's name followed by its flags.
fn set_flags(world: &mut World, lines: &[Vec<String>]) -> Result<()> {
    lines.iter().try_for_each(|line| world.set_flags(&line[0], &line[1..].join(" ")))
}

fn restart(world: &mut World, program: &str, flags: &[String]) -> Result<()> {
    let process = match program {
        "shard" => Process::Shard,
        "operator" => Process::Operator(0),
        "pod-controller" => Process::PodController(0),
        _ => bail!("the simulator cannot restart {program}"),
    };
    if !flags.is_empty() {
        world.set_flags(program, &flags.join(" "))?;
    }
    world.kill(process);
    world.start(process);
    world.run_for(START_UP)
}
