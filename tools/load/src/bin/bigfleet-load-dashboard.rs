//! `cargo xtask bench dashboard`.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, ensure};
use bigfleet_load::dashboard::{LISTS, Watched};
use bigfleet_load::fleet::{Setup, Size};
use bigfleet_load::operator;
use bigfleet_load::process::{built_executable, raise_open_file_limit, run_benchmark};
use clap::Parser;

const PAGES: u32 = 200;
const VIEWERS: u32 = 50;
const FLOOD_CLIENTS: usize = 16;
const FLOOD: Duration = Duration::from_secs(30);
const MAX_PAGE_RATIO: f64 = 3.0;
const MAX_VIEWER_RATIO: f64 = 1.1;

/// Measures a real dashboard, shard and provider. Fails when a target is missed.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask bench dashboard", bin_name = "cargo xtask bench dashboard")]
struct Args {
    /// The `bigfleet` executable to measure [default: a `dist` build of this tree]
    #[arg(long, value_name = "PATH")]
    exe: Option<PathBuf>,
    /// Refreshes of two seconds in each of the four windows: one viewer, fifty, fifty, one
    #[arg(long, value_name = "N", default_value_t = 15, value_parser = clap::value_parser!(u32).range(1..=1000))]
    refreshes: u32,
}

async fn pages(fleet: &Watched) -> Result<Vec<Duration>> {
    let mut costs = Vec::new();
    for list in LISTS {
        costs.push(fleet.page_cpu(list, PAGES).await?);
    }
    Ok(costs)
}

async fn run(args: &Args) -> Result<()> {
    raise_open_file_limit()?;
    let setup = Setup {
        exe: args.exe.clone().map_or_else(built_executable, Ok)?,
        shard_flags: Vec::new(),
        tls: false,
        operator: operator::Options { reports: true, ..Default::default() },
        warm_up: Duration::from_secs(6),
        limit: Duration::from_secs(600),
    };
    let medium = Box::pin(Watched::start(&setup, Size::MEDIUM)).await?;
    let small_pages = pages(&medium).await?;
    let mut windows = Vec::new();
    for viewers in [1, VIEWERS, VIEWERS, 1] {
        windows.push(medium.shard_cpu(viewers, args.refreshes).await?);
    }
    let peak_rss = medium.peak_rss()?;
    medium.stop().await;
    // Enough cycles for a percentile.
    let busy = Setup { shard_flags: vec!["--cycle-interval=100ms".into()], ..setup.clone() };
    let flooded = Box::pin(Watched::start(&busy, Size::MEDIUM)).await?;
    let cycles = (flooded.cycle_p99(0, FLOOD).await?, flooded.cycle_p99(FLOOD_CLIENTS, FLOOD).await?);
    flooded.stop().await;
    let large = Box::pin(Watched::start(&setup, Size::LARGE)).await?;
    let large_pages = pages(&large).await?;
    large.stop().await;

    let mut missed = Vec::new();
    let mut report = |name: String, base: Duration, other: Duration, most: f64| {
        let ratio = other.div_duration_f64(base);
        let verdict = if ratio > most { "MISSED" } else { "met" };
        println!("{name}: {base:.2?}, {other:.2?}; ratio {ratio:.2}, at most {most}: {verdict}");
        missed.extend((ratio > most).then_some(name));
    };
    for ((list, small), large) in LISTS.into_iter().zip(small_pages).zip(large_pages) {
        report(
            format!("CPU for a page of {list} at {} and {}", Size::MEDIUM, Size::LARGE),
            small,
            large,
            MAX_PAGE_RATIO,
        );
    }
    let name = format!("shard CPU with 1 and {VIEWERS} viewers in {} s", 4 * args.refreshes);
    report(name, windows[0] + windows[3], windows[1] + windows[2], MAX_VIEWER_RATIO);
    report(format!("cycle p99 without and with a flood of {FLOOD_CLIENTS} clients"), cycles.0, cycles.1, 1.0);
    println!("peak RSS of the dashboard: {:.0} MB", peak_rss / 1e6);
    ensure!(missed.is_empty(), "missed: {}", missed.join("; "));
    Ok(())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    run_benchmark("dashboard", Box::pin(run(&Args::parse()))).await
}
