//! `cargo xtask e2e-nodes`: the life of a machine, on hosts with a real systemd, containerd, kubelet and kubeadm.
//!
//! Each scene is a process in network, mount and PID namespaces of its own, with its own control planes, BigFleet and
//! hosts. The hosts are namespaces within those. The scripts that make them are in `e2e/nodes`.

mod app;
pub(crate) mod backend;
mod cluster;
mod host;
mod lab;
pub(crate) mod machine;
mod registry;
mod run;
mod scenes;
mod tokens;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use bigfleet_harness::{Process, build_command};
use clap::Args;

use super::kubebox::Kubebox;
use crate::{concurrent, workspace};
use lab::Lab;
use run::Run;
use scenes::Scene;

/// The default selection, which CI runs.
const SELECTION: [&str; 1] = ["first-node"];
/// Every wait of a scene has a limit of its own. This one ends a scene that hangs in a command.
const SCENE_LIMIT: Duration = Duration::from_hours(2);

/// What to run.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Scenes. Without names or --all: the selection that CI runs.
    names: Vec<String>,
    /// Every scene.
    #[arg(long, conflicts_with = "names")]
    all: bool,
    /// Play this program instead, such as a provider's story. It is run with `build FOLDER`, and then in the scene with `play`.
    #[arg(long, value_name = "PATH", conflicts_with_all = ["names", "all"])]
    script: Option<PathBuf>,
    /// Give the program a second control plane, in the folder `dev`.
    #[arg(long, requires = "script")]
    second_cluster: bool,
    /// The program's arguments after `play`.
    #[arg(last = true, requires = "script", value_name = "ARGUMENT")]
    script_args: Vec<String>,
    /// How many run at once. Each takes 1 to 2 GiB of memory.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=32))]
    jobs: u32,
    /// Do not shorten BigFleet's timers.
    #[arg(long)]
    default_timers: bool,
    /// Keep the logs of scenes that pass, too.
    #[arg(long)]
    keep_logs: bool,
    /// Use this `bigfleet` instead of building one.
    #[arg(long, value_name = "PATH")]
    bigfleet: Option<PathBuf>,
    /// Use the charts and templates of this folder instead of deploy/, to match --bigfleet.
    #[arg(long, value_name = "PATH", requires = "bigfleet")]
    deploy: Option<PathBuf>,
    /// Print what would run and stop.
    #[arg(long)]
    list: bool,
    /// The scene's folder; set for the process inside the namespaces.
    #[arg(long, hide = true)]
    inside: Option<PathBuf>,
}

/// Plays the selected scenes.
///
/// # Errors
/// A name is wrong, this machine cannot run the hosts, a part cannot be built, or a scene fails.
pub(crate) fn run(options: &Options) -> Result<()> {
    let scenes = select(options)?;
    if options.list {
        scenes.iter().for_each(|scene| println!("{:16}{}", scene.name, scene.about));
        return Ok(());
    }
    if let (Some(folder), [scene]) = (&options.inside, &scenes[..]) {
        let mut lab = Lab::new(folder, options.default_timers)?;
        if options.script.is_none() {
            return lab.play(scene.play);
        }
        lab.add_cluster("prod")?;
        if options.second_cluster {
            lab.add_cluster("dev")?;
        }
        lab.script_args.clone_from(&options.script_args);
        // The common checks expect the operator's tokens, and no denied request.
        return (scene.play)(&mut lab);
    }
    let cgroups = machine::check().context("this machine cannot run e2e-nodes")?;
    run::remove_leftovers()?;
    let image = machine::image(&Kubebox::find_or_build()?)?;
    let executable = super::executable(options.bigfleet.as_deref())?;
    let deploy = options.deploy.clone().unwrap_or_else(|| workspace::root().join("deploy"));
    let run = Run::start(&cgroups, &executable, &image, &deploy)?;
    if let Some(script) = &options.script {
        let link = run.folder().join("script");
        std::os::unix::fs::symlink(std::path::absolute(script)?, &link)?;
        workspace::run(build_command(link).arg("build").arg(run.folder().join("programs")))
            .with_context(|| format!("--script {}", script.display()))?;
    }
    let result = play_all(&scenes, &run, options);
    let cleaned = run.finish();
    result.and(cleaned)
}

fn play_all(scenes: &[Scene], run: &Run, options: &Options) -> Result<()> {
    let start = Instant::now();
    let fails = |scene: &Scene| {
        let error = play(scene, run, options).err()?;
        println!("e2e-nodes: FAIL {}: {error:#}", scene.name);
        Some(scene.name)
    };
    let failed = Vec::from_iter(concurrent::map(scenes, options.jobs as usize, fails).into_iter().flatten());
    if !failed.is_empty() {
        bail!("{} of {} failed: {}", failed.len(), scenes.len(), failed.join(", "));
    }
    if scenes.is_empty() {
        bail!("no scene ran");
    }
    println!("e2e-nodes: all {} passed in {:.0} s", scenes.len(), start.elapsed().as_secs_f64());
    Ok(())
}

/// Plays one scene in new namespaces, and prints its checks.
fn play(scene: &Scene, run: &Run, options: &Options) -> Result<()> {
    let (start, folder) = (Instant::now(), run.folder().join(scene.name));
    std::fs::create_dir(&folder)?;
    // The kernel kills `unshare` when this thread ends, and with it every process of the scene.
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL", "unshare", "--net", "--pid", "--mount-proc", "--kill-child"]);
    command.arg(host::script("lab.sh")).arg(run.folder().join("programs/xtask"));
    let selection = if options.script.is_some() { "--script=script" } else { scene.name };
    command.args(["e2e-nodes", selection, "--inside"]).arg(&folder);
    command.args(options.default_timers.then_some("--default-timers"));
    command.args(options.second_cluster.then_some("--second-cluster")).arg("--").args(&options.script_args);
    let mut process = Process::start("transcript", command, &folder)?;
    let has_passed = process.wait(SCENE_LIMIT).is_ok_and(|status| status.success());
    let transcript = process.printed()?;
    process.kill()?;

    // Keeps the lines of one scene together.
    let _stdout = std::io::stdout().lock();
    if !has_passed {
        run.keep()?;
        print_logs(&folder)?;
    }
    transcript.lines().for_each(|line| println!("{}: {line}", scene.name));
    let seconds = start.elapsed().as_secs();
    if !has_passed {
        bail!("after {seconds} s; logs in {}", folder.display());
    }
    println!("e2e-nodes: PASS {} in {seconds} s", scene.name);
    if options.keep_logs {
        println!("e2e-nodes: logs in {}", folder.display());
        return run.keep();
    }
    Ok(std::fs::remove_dir_all(&folder)?)
}

/// Prints the ends of each host's journal and of BigFleet's logs.
fn print_logs(folder: &Path) -> Result<()> {
    for host in host::Host::ever_made(folder) {
        super::print_logs(&host.logs())?;
    }
    super::print_logs(folder)
}

fn select(options: &Options) -> Result<Vec<Scene>> {
    if options.script.is_some() {
        return Ok(vec![scenes::SCRIPT]);
    }
    if options.all {
        return Ok(scenes::ALL.to_vec());
    }
    let given = Vec::from_iter(options.names.iter().map(String::as_str));
    let names = if given.is_empty() { &SELECTION[..] } else { &given };
    if let Some(name) = names.iter().find(|name| scenes::ALL.iter().all(|scene| scene.name != **name)) {
        bail!("no scene is named {name:?}; `cargo xtask e2e-nodes --all --list` prints them");
    }
    Ok(scenes::ALL.iter().filter(|scene| names.contains(&scene.name)).copied().collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: Options,
    }

    fn selected(args: &[&str]) -> Result<Vec<&'static str>> {
        let line = Line::try_parse_from(["e2e-nodes"].iter().chain(args))?;
        Ok(select(&line.options)?.iter().map(|scene| scene.name).collect())
    }

    #[test]
    fn names_replace_the_default_selection_and_each_scene_runs_once() {
        assert_eq!(selected(&[]).unwrap(), SELECTION);
        assert_eq!(selected(&["dead", "dead"]).unwrap(), ["dead"]);
        assert_eq!(selected(&["--all"]).unwrap().len(), scenes::ALL.len());
        assert!(selected(&["nothing"]).unwrap_err().to_string().contains("--list"));
    }
}
