//! Applies key presses and scenarios to the running demo, and collects its output.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use super::cluster::{Cluster, MOST_LEVELS, PODS_PER_LEVEL, Tier};
use super::keys::Command;
use super::observe::Observer;
use super::picture::Picture;
use super::scenario::{self, Report, Scenario};
use super::view::Choice;
use super::world::World;

/// A running demo.
pub(crate) struct Show {
    world: Arc<World>,
    observer: Observer,
    choice: Choice,
    limit: Duration,
    teller: mpsc::UnboundedSender<String>,
    told: mpsc::UnboundedReceiver<String>,
    playing: Option<JoinHandle<anyhow::Result<Report>>>,
}

impl Drop for Show {
    fn drop(&mut self) {
        if let Some(playing) = &self.playing {
            playing.abort();
        }
    }
}

impl Show {
    /// `limit` is the timeout of each scenario.
    pub(crate) fn new(world: Arc<World>, hints: Vec<String>, notices: Vec<String>, limit: Duration) -> Self {
        // Unbounded is safe: a scenario sends few lines, and the channel is drained on every refresh.
        let (teller, told) = mpsc::unbounded_channel();
        let observer = Observer::new(Arc::clone(&world), hints, notices);
        Self { world, observer, choice: Choice::default(), limit, teller, told, playing: None }
    }

    pub(crate) fn picture(&self) -> &Picture {
        self.observer.picture()
    }

    pub(crate) fn choice(&self) -> Choice {
        self.choice
    }

    /// Samples the demo, and returns a line for each change and each queued message.
    pub(crate) fn look(&mut self) -> anyhow::Result<Vec<String>> {
        let mut lines = self.observer.look()?;
        while let Ok(line) = self.told.try_recv() {
            self.observer.tell(line.clone());
            lines.push(line);
        }
        Ok(lines)
    }

    /// Queues a message for the next sample.
    pub(crate) fn tell(&self, line: impl Into<String>) {
        // Sending cannot fail, because `self` owns the receiver.
        let _ = self.teller.send(line.into());
    }

    /// Starts a scenario, and cancels the running one, if any.
    pub(crate) fn play(&mut self, scenario: Scenario) {
        self.cancel();
        let (world, say, limit) = (Arc::clone(&self.world), self.teller.clone(), self.limit);
        let story = async move { scenario::play(scenario, &world, say, limit).await };
        self.playing = Some(tokio::spawn(story));
    }

    fn cancel(&mut self) {
        if let Some(playing) = self.playing.take() {
            playing.abort();
            self.tell("the running scenario was cancelled");
        }
    }

    /// Waits for the running scenario to end. Never resolves if none is running.
    pub(crate) async fn played(&mut self) -> anyhow::Result<Report> {
        let Some(playing) = &mut self.playing else { return std::future::pending().await };
        let ended = playing.await;
        self.playing = None;
        ended?
    }

    /// Executes a key's command, and returns whether the demo continues. A failure is shown as a message.
    pub(crate) async fn obey(&mut self, command: Command) -> bool {
        if command == Command::Quit {
            return false;
        }
        if let Err(error) = self.carry_out(command).await {
            self.tell(format!("the key had no effect: {error:#}"));
        }
        true
    }

    async fn carry_out(&mut self, command: Command) -> anyhow::Result<()> {
        let world = Arc::clone(&self.world);
        let tiers = |cluster: &Cluster| cluster.demand().into_iter().map(|(tier, _)| tier);
        let rows: Vec<(&Cluster, Tier)> =
            world.clusters().iter().flat_map(|cluster| tiers(cluster).map(move |t| (cluster, t))).collect();
        let Some(&(cluster, tier)) = rows.get(self.choice.row) else { return Ok(()) };
        let rows = rows.len();
        match command {
            Command::Previous => self.choice.row = (self.choice.row + rows - 1) % rows,
            Command::Next => self.choice.row = (self.choice.row + 1) % rows,
            Command::More | Command::Less => {
                let level = cluster.level(tier);
                let level = if command == Command::More { level + 1 } else { level.saturating_sub(1) };
                if level > MOST_LEVELS {
                    anyhow::bail!("a Deployment is limited to {} pods", MOST_LEVELS * PODS_PER_LEVEL);
                }
                // A scenario would undo the change, or wait for a size that never comes.
                self.cancel();
                self.tell(cluster.set_level(tier, level)?);
            }
            Command::Kill => match world.kill(cluster).await? {
                Some(machine) => self.tell(format!("{machine} is taken away; the cloud replaces it later")),
                None => self.tell(format!("{} has no machine to kill", cluster.name())),
            },
            Command::Pause => {
                let pause = !world.is_paused();
                world.pause(pause)?;
                self.tell(if pause { "paused: nothing is executed" } else { "resumed" });
            }
            Command::Break => {
                if world.control().is_broken() {
                    world.control().heal();
                    self.tell("the provider answers again");
                } else {
                    world.control().break_provider();
                    self.tell("every call to the provider fails now");
                }
            }
            Command::Reset => {
                self.cancel();
                world.reset()?;
                self.tell("every Deployment has its initial size again");
            }
            Command::Play(scenario) => {
                self.choice.overlay = super::keys::Overlay::None;
                self.play(scenario);
            }
            Command::Show(overlay) => self.choice.overlay = overlay,
            Command::Quit => {}
        }
        Ok(())
    }
}
