//! `bigfleet demo`: a simulated cloud, a real shard and three simulated clusters with real operators in one process,
//! shown live in the terminal or line by line. The `rebalance` scenario adds a second shard and three coordinators,
//! and `burst` divides the machines among three providers.

mod audit;
mod cluster;
mod coordinators;
mod keys;
mod live;
mod observe;
mod picture;
mod providers;
mod scenario;
mod scrape;
mod shards;
mod show;
mod view;
mod world;

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use bigfleet_shard::control::Config;
use tokio::sync::mpsc;

use crate::console::{print, ready};
use crate::embedded_dashboard::EmbeddedDashboard;
use crate::logging;
use crate::outcome::{Failure, Outcome, one_line};
use crate::stop::Signals;
use live::Live;
use scenario::Report;
use show::Show;
use world::World;

pub(crate) use scenario::Scenario;
pub(crate) use world::{Pace, Stage};

/// The maximum number of machines in a class.
pub(crate) const MOST_MACHINES: u32 = 100;

/// How long a billed machine stays Idle before it is deleted, so that a saving shows within a minute.
pub(crate) const IDLE_HOLD: Duration = Duration::from_secs(3);

/// The note on which parts of the demo are real and which are simulated.
const HONESTY: [&str; 3] = [
    "Real: the shard, the operators in pods mode, their decisions, gRPC on loopback, safety limits, files, metrics.",
    "Simulated: the cloud, its machines, prices, probabilities and latencies; the clusters, their nodes and pods.",
    "Dollars are the simulated prices of the machines in use. They do not predict your own saving.",
];
/// How often the fleet is sampled and the view is redrawn.
const REFRESH_INTERVAL: Duration = Duration::from_millis(100);

/// The demo's configuration.
#[derive(Debug, Clone)]
pub(crate) struct Settings {
    pub(crate) stage: Stage,
    /// `None` for a temporary folder.
    pub(crate) data_dir: Option<PathBuf>,
    /// The scenario to run at start.
    pub(crate) scenario: Scenario,
    pub(crate) scenario_timeout: Duration,
    pub(crate) afterwards: Afterwards,
    /// Print lines even on a terminal.
    pub(crate) plain: bool,
}

/// The behaviour after the scenario ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Afterwards {
    /// The demo runs until the user stops it.
    Stay,
    /// As `Stay`, and commands for inspecting the demo are printed at the start.
    Keep,
    /// The demo exits.
    Exit,
}

/// The reason why the demo ended.
enum End {
    /// The user stopped it with this key or signal.
    Left(&'static str),
    Played(Report),
}

/// Runs a demo to its end.
pub(crate) async fn run(settings: Settings, dashboard: Option<EmbeddedDashboard>) -> Outcome {
    let temporary = match &settings.data_dir {
        Some(_) => None,
        None => Some(
            tempfile::Builder::new()
                .prefix("bigfleet-demo-")
                .tempdir()
                .context("cannot create a temporary directory; set TMPDIR or --data-dir")?,
        ),
    };
    let folder = settings.data_dir.clone().or_else(|| temporary.as_ref().map(|t| t.path().to_owned()));
    let folder = folder.unwrap_or_default();
    if folder.join("provider").exists() {
        let folder = folder.display();
        return Err(Failure::Usage(format!(
            "--data-dir {folder}: contains the state of an earlier demo, which cannot be resumed; give a new directory"
        )));
    }
    std::fs::create_dir_all(&folder)
        .with_context(|| format!("--data-dir {}: cannot be created", folder.display()))?;
    let log = folder.join("demo.log");
    logging::into_file(&log).with_context(|| format!("cannot open the log {}", log.display()))?;

    let outcome = Box::pin(in_folder(settings, dashboard, &folder, &log)).await;
    if let (Err(_), Some(temporary)) = (&outcome, temporary) {
        print(&format!("the logs and state are kept in {}\n", temporary.keep().display()))?;
    }
    outcome
}

async fn in_folder(
    settings: Settings,
    dashboard: Option<EmbeddedDashboard>,
    folder: &Path,
    log: &Path,
) -> Outcome {
    let signals = Signals::listen()?;
    let world = Arc::new(World::start(settings.stage.clone(), folder).await?);
    let coordinator = world.coordinators().map(|coordinators| coordinators.addresses.clone());
    let dashboard =
        dashboard.map(|dashboard| dashboard.start(&world.places().shards, coordinator)).transpose()?;
    let dashboard = dashboard.iter().map(|dashboard| format!("dashboard: {}", dashboard.url()));
    let notices = shortened(&settings.stage.shard.control).into_iter().chain(dashboard).collect();
    let ended = Box::pin(shown(&settings, &world, notices, log, signals)).await;
    let stopped = world.stop().await;
    let end = ended?;
    stopped?;
    match end {
        End::Left(how) if settings.afterwards == Afterwards::Exit => {
            Err(anyhow::anyhow!("the scenario was interrupted by {how} before its claims were checked")
                .into())
        }
        End::Left(_) => Ok(()),
        End::Played(report) if report.holds() => Ok(()),
        End::Played(report) => {
            let failed = report.claims.iter().filter(|claim| !claim.holds);
            let failed: Vec<_> = failed.map(ToString::to_string).collect();
            Err(anyhow::anyhow!("scenario {}: {}", report.scenario, failed.join("; ")).into())
        }
    }
}

/// Lists the timers that differ from a real shard's, with the defaults in parentheses.
fn shortened(config: &Config) -> Option<String> {
    let values = |config: &Config| {
        let seconds = |time: Duration| format!("{}s", time.as_secs_f64());
        let cap = format!("{:.0}%", config.reclaim_cap_fraction * 100.0);
        let policy = &config.policy;
        [
            seconds(config.cycle_interval),
            seconds(policy.reclaim_after),
            cap,
            seconds(policy.on_demand_idle_hold),
        ]
    };
    let timers = ["cycle", "reclaim", "cap", "idle hold"]
        .into_iter()
        .zip(values(config))
        .zip(values(&Config::default()));
    let changed = timers
        .filter(|((_, here), real)| here != real)
        .map(|((name, here), real)| format!("{name} {here} ({real})"));
    Some(Vec::from_iter(changed).join(", "))
        .filter(|list| !list.is_empty())
        .map(|list| format!("shortened: {list}"))
}

/// Displays the running demo until it ends. `notices` stay on the screen.
async fn shown(
    settings: &Settings,
    world: &Arc<World>,
    notices: Vec<String>,
    log: &Path,
    signals: Signals,
) -> anyhow::Result<End> {
    let live = !settings.plain && std::io::stdout().is_terminal() && std::io::stdin().is_terminal();
    let hints = hints(world, log);
    let mut show = Show::new(Arc::clone(world), hints.clone(), notices.clone(), settings.scenario_timeout);
    show.play(settings.scenario);
    let (mut surface, events) = if live {
        let (live, events) = Live::start().context("cannot draw on the terminal; try --plain")?;
        show.tell("press ? for keys and addresses, s for scenarios");
        (Surface::Live(live), events)
    } else {
        introduce(world, log, &hints, settings.afterwards)?;
        say(notices)?;
        (Surface::Plain, mpsc::channel(1).1)
    };
    let end = Box::pin(perform(&mut show, &mut surface, events, world, settings.afterwards, signals)).await;
    drop(surface);
    if let (true, Ok(End::Played(report))) = (live, &end) {
        say(report.lines())?;
    }
    end
}

/// The output mode: plain lines or the live view.
enum Surface {
    Plain,
    Live(Live),
}

impl Surface {
    fn show(&mut self, show: &mut Show) -> anyhow::Result<()> {
        let lines = show.look()?;
        match self {
            Self::Plain => say(lines),
            Self::Live(live) => Ok(live.draw(show.picture(), show.choice())?),
        }
    }
}

async fn perform(
    show: &mut Show,
    surface: &mut Surface,
    mut events: mpsc::Receiver<ratatui::crossterm::event::Event>,
    world: &World,
    afterwards: Afterwards,
    mut signals: Signals,
) -> anyhow::Result<End> {
    let mut beats = tokio::time::interval(REFRESH_INTERVAL);
    beats.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
    loop {
        tokio::select! {
            _ = beats.tick() => {}
            Some(event) = events.recv() => {
                if let Some(command) = keys::command(&event, show.choice().overlay)
                    && !show.obey(command).await
                {
                    return Ok(End::Left("q"));
                }
            }
            signal = signals.next() => {
                tracing::info!(signal, "stopping");
                return Ok(End::Left(signal));
            }
            why = world.failed() => anyhow::bail!("{why}; see the log"),
            played = show.played() => match played {
                Ok(report) => {
                    report.lines().into_iter().for_each(|line| show.tell(line));
                    if afterwards == Afterwards::Exit {
                        surface.show(show)?;
                        return Ok(End::Played(report));
                    }
                }
                Err(error) if afterwards == Afterwards::Exit => {
                    surface.show(show)?;
                    return Err(error);
                }
                Err(error) => show.tell(one_line(&error)),
            },
        }
        surface.show(show)?;
    }
}

/// Prints lines and flushes them.
fn say(lines: impl IntoIterator<Item = String>) -> anyhow::Result<()> {
    use std::io::Write as _;
    let mut out = std::io::stdout().lock();
    for line in lines {
        writeln!(out, "{line}")?;
    }
    Ok(out.flush()?)
}

fn hints(world: &World, log: &Path) -> Vec<String> {
    let places = world.places();
    let mut hints = vec![
        format!("bigfleet ctl explain deployment/storefront -n shop --shard {}", places.shard),
        format!("bigfleet ctl needs --shard {}", places.shard),
        format!("bigfleet ctl machines --provider {}", places.provider),
        format!("bigfleet ctl watch --shard {} --provider {}", places.shard, places.provider),
        format!("curl http://{}/metrics", places.metrics),
        format!("touch {}", places.files[0].pause.display()),
        format!("tail -f {}", log.display()),
        format!("tail -f {}", places.files[0].audit_log.display()),
    ];
    let transfers = |addresses| format!("bigfleet ctl transfers --coordinator {addresses}");
    hints.extend(world.coordinators().map(|coordinators| transfers(&coordinators.addresses)));
    hints
}

/// Prints the opening lines in plain mode.
fn introduce(world: &World, log: &Path, hints: &[String], afterwards: Afterwards) -> anyhow::Result<()> {
    let places = world.places();
    for (name, address) in
        [("provider", places.provider), ("shard", places.shard), ("shard-metrics", places.metrics)]
    {
        ready(name, address).map_err(|_| anyhow::anyhow!("standard output is closed"))?;
    }
    say([format!("log {}", log.display())])?;
    say(HONESTY.map(|line| format!("note: {line}")))?;
    if afterwards == Afterwards::Keep {
        say(hints.iter().map(|hint| format!("try: {hint}")))?;
    }
    Ok(())
}
