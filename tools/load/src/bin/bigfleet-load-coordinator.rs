//! `cargo xtask bench coordinator`.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, ensure};
use bigfleet_load::coordinator::scale::Workload;
use bigfleet_load::coordinator::{Setup, failover, figures};
use bigfleet_load::process::{built_executable, raise_open_file_limit, run_benchmark};
use clap::{Parser, ValueEnum, value_parser};

/// Measures three real coordinator replicas over loopback gRPC. Fails when a target is missed.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask bench coordinator", bin_name = "cargo xtask bench coordinator")]
struct Args {
    /// The `bigfleet` executable to measure [default: a `dist` build of this tree]
    #[arg(long, value_name = "PATH")]
    exe: Option<PathBuf>,
    /// Only these stages
    #[arg(long, value_delimiter = ',', default_value = "failover,scale")]
    stage: Vec<Stage>,
    /// How often the leader is killed
    #[arg(long, default_value_t = 300, value_parser = value_parser!(u32).range(1..=1_000))]
    kills: u32,
    /// The replicas' longest election timeout
    #[arg(long, value_name = "MILLISECONDS", default_value_t = 600, value_parser = value_parser!(u64).range(50..=10_000))]
    election_timeout: u64,
    /// The larger fleet, with 500 domains a shard. The smaller has a tenth as many shards
    #[arg(long, default_value_t = 200, value_parser = value_parser!(u32).range(10..=500))]
    shards: u32,
    /// How many report intervals of 10 s the steady phase lasts
    #[arg(long, default_value_t = 9, value_parser = value_parser!(u32).range(1..=8_640))]
    intervals: u32,
    /// How long a start, a call or a recovery may take before it counts as stuck
    #[arg(long, value_name = "SECONDS", default_value_t = 30, value_parser = value_parser!(u64).range(1..=3_600))]
    limit: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Stage {
    /// Lost writes and recovery time when the leader is killed
    Failover,
    /// CPU and memory for two sizes of fleet
    Scale,
}

async fn run(args: &Args) -> Result<()> {
    raise_open_file_limit()?;
    let setup = Setup {
        exe: args.exe.clone().map_or_else(built_executable, Ok)?,
        election_timeout: Duration::from_millis(args.election_timeout),
        limit: Duration::from_secs(args.limit),
    };
    let mut all = Vec::new();
    if args.stage.contains(&Stage::Failover) {
        eprintln!("killing the leader {} times", args.kills);
        let result = Box::pin(failover::run(&setup, args.kills)).await?;
        all.extend(figures::failover(&result, setup.election_timeout));
    }
    if args.stage.contains(&Stage::Scale) {
        let measure = async |shards| {
            eprintln!("measuring {shards} shards");
            let workload =
                Workload { shards, report_interval: Duration::from_secs(10), intervals: args.intervals };
            anyhow::Ok((shards, Box::pin(workload.run(&setup)).await?))
        };
        all.extend(figures::scale(measure(args.shards.div_ceil(10)).await?, measure(args.shards).await?));
    }
    print!("{}", figures::table(&all));
    let missed: Vec<&str> = all.iter().filter(|figure| figure.is_missed()).map(|f| f.name.as_str()).collect();
    ensure!(missed.is_empty(), "missed: {}", missed.join("; "));
    Ok(())
}

// One thread, so that the clients leave the other cores to the replicas.
#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    run_benchmark("coordinator", Box::pin(run(&Args::parse()))).await
}
