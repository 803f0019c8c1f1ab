//! Case files: Kubernetes manifests with a comment header that lists the steps and the expected result.

use anyhow::{Context, Result, bail};
use bigfleet_input::Limits;
use serde_json::Value;

use crate::settings::Settings;
use crate::time::seconds;
use crate::world::World;

/// How long `running` and `settle` steps may take.
const STEP_LIMIT_SECONDS: u64 = 300;

/// A parsed case file.
#[derive(Debug, Clone)]
pub struct Case {
    settings: Settings,
    steps: Vec<String>,
    expect: String,
    manifests: Vec<Value>,
}

impl Case {
    /// Reads the `# fleet:`, `# flags:`, `# step:` and `# expect:` lines and the manifests of a case file.
    ///
    /// # Errors
    /// A line is malformed, or names a flag that the simulator does not have.
    pub fn parse(text: &str) -> Result<Self> {
        let header = |prefix: &'static str| text.lines().filter_map(move |line| line.strip_prefix(prefix));
        let class = |line: &str| serde_json::from_str(line).with_context(|| format!("# fleet: {line}"));
        let mut settings =
            Settings { fleet: header("# fleet: ").map(class).collect::<Result<_>>()?, ..Settings::default() };
        for line in header("# flags: ") {
            let selector = line.strip_prefix("pod-controller --unmanaged-node-selector=");
            let (label, value) = selector
                .and_then(|selector| selector.split_once('='))
                .with_context(|| format!("the simulator does not support `# flags: {line}`"))?;
            settings.unmanaged_nodes = Some((label.to_owned(), value.to_owned()));
        }
        Ok(Self {
            settings,
            steps: header("# step: ").map(str::to_owned).collect(),
            expect: header("# expect: ").next().context("the case has no `# expect:` line")?.to_owned(),
            manifests: bigfleet_input::manifests(text, Limits::SETTINGS)
                .context("the manifests cannot be read")?,
        })
    }

    /// Plays the case with the delays of one seed.
    ///
    /// # Errors
    /// A step failed or the expectation does not hold. The message begins with the timeline.
    pub fn play(&self, seed: u64) -> Result<()> {
        let mut world = World::new(Settings { seed, ..self.settings.clone() })?;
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
            ("kubectl", command) => {
                let first = world.nodes(0).into_iter().next().unwrap_or_default();
                world.kubectl(0, &command.replace("NODE", &first))
            }
            _ => bail!("there is no such step"),
        }
    }
}
