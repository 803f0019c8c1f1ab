//! Case files: Kubernetes manifests with a comment header that lists the steps and the expected result.

use anyhow::{Context, Result, bail};
use bigfleet_input::Limits;
use serde_json::Value;

use crate::class::MachineClass;
use crate::settings::Settings;
use crate::time::seconds;
use crate::world::{Process, World};

/// How long `running`, `reach` and `settle` steps may take.
const STEP_LIMIT_SECONDS: u64 = 300;

/// A parsed case file.
#[derive(Debug, Clone)]
pub struct Case {
    settings: Settings,
    flags: Vec<String>,
    disruption: String,
    steps: Vec<String>,
    expect: String,
    manifests: Vec<Value>,
}

impl Case {
    /// Reads the `# fleet:`, `# flags:`, `# disruption:`, `# step:` and `# expect:` lines and the manifests of a case file.
    ///
    /// # Errors
    /// A line is malformed, or names a flag that the simulator does not have.
    pub fn parse(text: &str) -> Result<Self> {
        let header = |prefix: &'static str| text.lines().filter_map(move |line| line.strip_prefix(prefix));
        let class = |line: &str| MachineClass::parse(line).with_context(|| format!("# fleet: {line}"));
        let settings =
            Settings { fleet: header("# fleet: ").map(class).collect::<Result<_>>()?, ..Settings::default() };
        let flags: Vec<String> = header("# flags: ").map(str::to_owned).collect();
        set_flags(&mut World::new(Settings::default())?, &flags)?;
        Ok(Self {
            settings,
            flags,
            disruption: header("# disruption: ").next().unwrap_or("{}").to_owned(),
            steps: header("# step: ").map(str::to_owned).collect(),
            expect: header("# expect: ").next().context("the case has no `# expect:` line")?.to_owned(),
            manifests: bigfleet_input::manifests(text, Limits::SETTINGS)
                .context("the manifests cannot be read")?,
        })
    }

    /// Plays the case with the delays of one seed. Even seeds use `--pod-demand`, and odd ones the pod controller.
    ///
    /// # Errors
    /// A step failed or the expectation does not hold. The message begins with the timeline.
    pub fn play(&self, seed: u64) -> Result<()> {
        let mut world = World::new(Settings { seed, ..self.settings.clone() })?;
        set_flags(&mut world, &self.flags)?;
        world.set_disruption_file(&self.disruption)?;
        world.set_pod_demand(seed.is_multiple_of(2));
        let played = self.steps.iter().try_for_each(|step| self.step(&mut world, step).context(step.clone()));
        played
            .and_then(|()| world.expect(0, &self.expect))
            .with_context(|| format!("{}{}seed {seed}", world.timeline(), world.summary()))
    }

    fn step(&self, world: &mut World, step: &str) -> Result<()> {
        let limit = seconds(STEP_LIMIT_SECONDS);
        match step.split_once(' ').unwrap_or((step, "")) {
            ("start", "") => {
                world.start_all();
                // The runner for real control planes waits until every process is ready.
                world.run_for(seconds(4))
            }
            ("apply", stage) => {
                let staged = self.manifests.iter().filter(|one| one["metadata"]["labels"]["stage"] == stage);
                world.apply(0, &staged.cloned().collect::<Vec<_>>())
            }
            ("running", count) => {
                let count: usize = count.parse()?;
                world.run_until(limit, |world| world.running(0) == count)
            }
            ("settle", time) => world.settle(seconds(time.parse()?), limit),
            ("wait", time) => world.run_for(seconds(time.parse()?)),
            ("reach", expectation) => world.run_until(limit, |world| {
                // On the real control plane, a machine counts until its Node is gone.
                holds(world, expectation) && world.node_objects(0).count() == world.nodes(0).len()
            }),
            ("until", arguments) => {
                let (expectation, time) =
                    arguments.split_once(' ').context("write `until NAME==N SECONDS`")?;
                // The time may pass, because only the `# expect:` line decides.
                let end = world.now.after(seconds(time.parse()?));
                while !holds(world, expectation) && world.step(end)? {}
                Ok(())
            }
            ("track", app) => {
                world.track(0, app);
                Ok(())
            }
            ("outage", zone) => {
                world.fail_zone(zone);
                Ok(())
            }
            ("interrupt", "") => {
                world.announce_interruption(world.nodes(0).first().context("there is no Node")?);
                Ok(())
            }
            ("restart", arguments) => restart(world, arguments),
            ("kubectl", command) => {
                let first = world.nodes(0).into_iter().next().unwrap_or_default();
                world.kubectl(0, &command.replace("NODE", &first))
            }
            _ => bail!("there is no such step"),
        }
    }
}

fn holds(world: &World, expectation: &str) -> bool {
    world.figure(0).expect(expectation).is_ok()
}

/// Each line is a program's name followed by its flags.
fn set_flags(world: &mut World, lines: &[String]) -> Result<()> {
    lines.iter().try_for_each(|line| {
        let (program, flags) = line.split_once(' ').unwrap_or((line, ""));
        world.set_flags(program, flags)
    })
}

fn restart(world: &mut World, arguments: &str) -> Result<()> {
    let (program, flags) = arguments.split_once(' ').unwrap_or((arguments, ""));
    let process = match program {
        "shard" => Process::Shard,
        "operator" => Process::Operator(0),
        "pod-controller" => Process::PodController(0),
        _ => bail!("the simulator cannot restart {program}"),
    };
    if !flags.is_empty() {
        world.set_flags(program, flags)?;
    }
    world.kill(process);
    world.start(process);
    world.run_for(seconds(4))
}
