//! `bigfleet provider fakecloud`.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_input::Limits;
use bigfleet_provider_kit::Kind;
use bigfleet_provider_kit::fakecloud::{
    Class, Dwell, FakeCloud, FakePlatform, Latency, Market, Options, Profile, Seeds, Shed, StockOuts,
};
use bigfleet_types::{CapacityType, Probability, keys};
use bigfleet_what_if::savings::Entry;

use super::flags::{CommandLine, CommonFlags};
use super::server::Server;
use crate::command::savings;
use crate::config::kind::{
    AnyDuration, Choice, ControlListen, Count, FilePath, Fraction, List, Machines, Number, OneOf, Optional,
    PositiveDuration, Switch, Text,
};
use crate::config::{Program, settings};
use crate::outcome::{Failure, Outcome};

/// For an entry of `--prices` without a count. The built-in list then has about 20,000 slots.
const SLOTS_PER_ZONE: u64 = 3;
/// Per hour, for a spot entry that states none, which a provider must: about 10 % a month.
const SPOT_INTERRUPTIONS: f64 = 0.1 / 730.0;

impl Choice for Profile {
    const WORDS: &'static [(&'static str, Self)] =
        &[("none", Self::None), ("dev", Self::Dev), ("demo", Self::Demo)];
}

impl Choice for Dwell {
    const WORDS: &'static [(&'static str, Self)] =
        &[("same", Self::Same), ("uniform", Self::Uniform), ("long-tail", Self::LongTail)];
}

settings! {
    pub(super) struct Flags {
        /// Address of the gRPC server for shards
        "addr" => addr: ControlListen = ":9000",
        /// Number of initial Speculative slots seed-N, split evenly between on-demand and spot in two zones
        "seed-count" => seed_count: Machines<u64> = "0",
        /// Name of this instance. Its trailing number selects its clusters under --seed-cluster-stride
        "id" => id: Text = "fakecloud-0",
        /// Built-in set of initial machines: dev has 8 GPU machines and 8 small ones, demo 48 machines and 72 slots
        "seed-profile" => seed_profile: OneOf<Profile> = "none",
        /// Number of initial Idle bare-metal machines, named idle-N
        "seed-machines" => seed_machines: Machines<u32> = "0",
        /// Number of initial on-demand slots, named spec-N, at $1 an hour
        "seed-speculative" => seed_speculative: Machines<u32> = "0",
        /// Number of initial spot slots, named spot-N, at $0.30 an hour
        "seed-spot" => seed_spot: Machines<u32> = "0",
        /// Number of machines that are initially Configured in each cluster kwok-cluster-N
        "seed-configured-per-cluster" => seed_configured_per_cluster: Machines<u32> = "0",
        /// Number of clusters for --seed-configured-per-cluster
        "seed-cluster-total" => seed_cluster_total: Machines<u32> = "0",
        /// Number of fakecloud instances over which the --seed-cluster-total clusters are spread; 0 means 1
        "seed-cluster-stride" => seed_cluster_stride: Count<u32> = "0",
        /// Factor by which allocatable cpu, memory and ephemeral storage of the initial machines are multiplied
        "seed-density-multiplier" => seed_density_multiplier: Count<u64, 1> = "1",
        /// YAML file with a list of additional classes of initial machines
        "archetypes" => archetypes: Optional<FilePath> = "",
        /// Offer every instance type of a price list, marked as simulated: a file as for `bigfleet savings --prices`, or
        /// built-in for EC2 in us-east-1
        "prices" => prices: Optional<FilePath> = "",
        /// Zones for the entries of --prices that name none
        "zones" => zones: List = "us-east-1a,us-east-1b,us-east-1c",
        /// Seconds after start at which some Speculative slots are removed, to simulate a loss of quota; 0 means never
        "speculative-shed-at-seconds" => shed_at_seconds: Count<u64> = "0",
        /// Fraction of the Speculative slots that remains after --speculative-shed-at-seconds
        "speculative-shed-multiplier" => shed_multiplier: Fraction = "1",
        /// Expected number of random failures per second for each Configured machine
        "failure-rate-per-sec" => failure_rate_per_sec: Number = "0",
        /// Complete every operation without latency, before responding to its call; for tests
        "instant" => instant: Switch = "false",
        /// Simulated duration of a Create; BIGFLEET_FAKE_CREATE_LATENCY overrides it
        "create-latency" => create_latency: AnyDuration = "40ms",
        /// Simulated duration of a Configure, before --boot-command runs
        "configure-latency" => configure_latency: AnyDuration = "40ms",
        /// Simulated duration of a Drain, before --boot-command runs
        "drain-latency" => drain_latency: AnyDuration = "40ms",
        /// Simulated duration of a Delete
        "delete-latency" => delete_latency: AnyDuration = "40ms",
        /// Latency distribution within --latency-spread: same is fixed for each machine, uniform is random, and
        /// long-tail is mostly short
        "dwell" => dwell: OneOf<Dwell> = "same",
        /// Ratio of an operation's longest latency to its --*-latency value, from 1 to 10000
        "latency-spread" => latency_spread: Number = "1",
        /// Time between changes of spot prices; a higher price makes an interruption more likely. 0 keeps prices fixed
        "spot-market-every" => spot_market_every: AnyDuration = "0",
        /// Maximum change of a spot price, as a fraction of its initial price; less than 1
        "spot-market-swing" => spot_market_swing: Fraction = "0.5",
        /// Factor by which spot interruptions are more frequent than in real time
        "spot-market-speed" => spot_market_speed: Number = "1",
        /// File of machine ids; whenever it exists, their spot interruption is announced and the file is removed
        "spot-notices" => spot_notices: Optional<FilePath> = "",
        /// Probability, from 0 to 1, that a machine class is out of stock during one --stock-out-period
        "stock-out-chance" => stock_out_chance: Fraction = "0",
        /// Length of each period for --stock-out-chance
        "stock-out-period" => stock_out_period: PositiveDuration = "1m",
        /// Instance types whose Create is accepted and later ends in Failed without a host; with --single-use, whose
        /// launch is refused
        "async-stock-out" => async_stock_out: List = "",
        /// Maximum rate of calls that change machines, per second; further calls get UNAVAILABLE. 0 means no limit
        "throttle-per-sec" => throttle_per_sec: Number = "0",
        /// Delay before a change appears in List responses; any delay disables incremental Lists
        "list-lag" => list_lag: AnyDuration = "0",
        /// Program to run when a machine joins a cluster (with the bootstrap data on standard input) or leaves it, quoted
        /// as in a shell
        "boot-command" => boot_command: CommandLine = "",
        /// Program that exits with 0 once a joining node is Ready; also run for joins that a crash interrupted
        "ready-command" => ready_command: CommandLine = "",
        /// Behave like the public providers: ids contain /, a Configure fails within --boot-time of the Create, a lost
        /// host goes unnoticed until a Drain fails on it, and shards cannot release Failed machines
        "like-public-providers" => like_public_providers: Switch = "false",
        /// Time from the end of a Create until the host can be reached, with --like-public-providers
        "boot-time" => boot_time: AnyDuration = "20s",
        /// Launch hosts at Configure and terminate them at Drain. Each class of initial machines becomes a node class
        "single-use" => single_use: Switch = "false",
        /// YAML file with additional node classes and unavailable slots, read every 2 seconds; implies --single-use
        "node-classes" => node_classes: Optional<FilePath> = "",
        /// Seed of the random number generator, to reproduce a run
        "random-seed" => random_seed: Count<u64> = "1",
    }
    include { common: CommonFlags }
}

pub(super) const PROGRAM: Program<Flags> = Program {
    name: "fakecloud",
    about: "Run a simulated cloud provider with configurable machines, prices and faults",
    common: &["addr", "prices", "seed-profile", "archetypes", "state"],
    unsupported: &[],
    run,
};

fn options(flags: &Flags) -> Result<Options, Failure> {
    let ordinal =
        flags.id.rsplit(|c: char| !c.is_ascii_digit()).next().and_then(|digits| digits.parse().ok());
    let mut options = Options {
        profile: flags.seed_profile,
        seeds: Seeds {
            idle: flags.seed_machines,
            speculative: flags.seed_speculative,
            spot: flags.seed_spot,
            configured_per_cluster: flags.seed_configured_per_cluster,
            cluster_total: flags.seed_cluster_total,
            cluster_stride: flags.seed_cluster_stride,
            ordinal: ordinal.unwrap_or(0),
        },
        classes: flags.archetypes.as_deref().map(archetypes).transpose()?.unwrap_or_default(),
        slots: flags.seed_count,
        label: flags.common.label("fakecloud"),
        density_multiplier: flags.seed_density_multiplier,
        instant: flags.instant,
        failures_per_second: flags.failure_rate_per_sec,
        random_seed: flags.random_seed,
        dwell: flags.dwell,
        calls_per_second: flags.throttle_per_sec,
        list_lag_ms: millis(flags.list_lag),
        boot: flags.boot_command.clone(),
        ..Options::default()
    };
    if let Some(path) = &flags.prices {
        options.classes.extend(priced_classes(path, &flags.zones)?);
    }
    let spread = flags.latency_spread;
    if !(1.0..=10_000.0).contains(&spread) {
        return Err(Failure::Usage(format!("--latency-spread: is {spread}, must be from 1 to 10000")));
    }
    for (kind, shortest) in [
        (Kind::Create, flags.create_latency),
        (Kind::Configure, flags.configure_latency),
        (Kind::Drain, flags.drain_latency),
        (Kind::Delete, flags.delete_latency),
    ] {
        options
            .latency
            .set(kind, Latency { max_ms: millis(shortest.mul_f64(spread)), min_ms: millis(shortest) });
    }
    let (every_ms, swing, speed) =
        (millis(flags.spot_market_every), flags.spot_market_swing, flags.spot_market_speed);
    options.market = (every_ms > 0).then_some(Market { every_ms, swing, speed });
    let (chance, period_ms) = (flags.stock_out_chance, millis(flags.stock_out_period).max(1));
    options.stock_outs = (chance > 0.0).then_some(StockOuts { chance, period_ms });
    let (at_seconds, keep) = (flags.shed_at_seconds, flags.shed_multiplier);
    options.shed = (at_seconds > 0).then_some(Shed { at_seconds, keep });
    Ok(options.take_environment(|name| std::env::var(name).ok()))
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn archetypes(path: &std::path::Path) -> Result<Vec<Class>, Failure> {
    let refuse =
        |why: &dyn std::fmt::Display| Failure::Usage(format!("--archetypes {}: {why}", path.display()));
    let text = bigfleet_input::read_text(path, Limits::SETTINGS).map_err(|error| refuse(&error))?;
    let classes: Option<Vec<Class>> =
        bigfleet_input::parse(&text, Limits::SETTINGS, |root| root.deserialize())
            .map_err(|error| refuse(&error))?;
    classes.ok_or_else(|| refuse(&"the file is empty; list the machine classes, or write []"))
}

fn priced_classes(path: &std::path::Path, zones: &[String]) -> Result<Vec<Class>, Failure> {
    let catalogue = savings::catalogue(Some(path).filter(|path| *path != "built-in"));
    let catalogue = catalogue.map_err(|why| Failure::Usage(format!("--prices {}: {why}", path.display())))?;
    let class = |(number, entry): (usize, &Entry)| {
        let zones = if entry.zones.is_empty() { zones } else { &entry.zones };
        let count = entry.count.unwrap_or(SLOTS_PER_ZONE * zones.len().max(1) as u64);
        Class {
            name: format!("simulated-{number}"),
            count: u32::try_from(count).unwrap_or(u32::MAX),
            idle: !bigfleet_engine::fleet_policy::is_elastic(entry.capacity_type),
            instance_type: entry.instance_type.clone(),
            zones: zones.to_vec(),
            capacity_type: entry.capacity_type,
            price_per_hour: entry.price.dollars(),
            interruption_probability: match (entry.capacity_type, entry.interruption_probability) {
                (CapacityType::Spot, Probability::ZERO) => SPOT_INTERRUPTIONS,
                (_, stated) => stated.value(),
            },
            resources: entry.resources.to_strings(),
            allocatable: entry.allocatable.to_strings(),
            labels: entry
                .labels
                .clone()
                .into_iter()
                .chain([(keys::SIMULATED.to_owned(), "true".to_owned())])
                .collect(),
        }
    };
    Ok(catalogue.entries().enumerate().map(class).collect())
}

fn platform(flags: &Flags) -> Result<FakePlatform, Failure> {
    let options = options(flags)?;
    let unsupported = [
        ("seed-configured-per-cluster", flags.seed_configured_per_cluster > 0),
        ("speculative-shed-at-seconds", options.shed.is_some()),
        ("failure-rate-per-sec", flags.failure_rate_per_sec > 0.0),
        ("instant", flags.instant),
        ("latency-spread", flags.latency_spread > 1.0),
        ("spot-market-every", options.market.is_some()),
        ("stock-out-chance", options.stock_outs.is_some()),
        ("throttle-per-sec", flags.throttle_per_sec > 0.0),
        ("list-lag", options.list_lag_ms > 0),
        ("ready-command", flags.ready_command.is_some()),
        ("like-public-providers", flags.like_public_providers),
    ];
    if let Some((flag, _)) = unsupported.iter().find(|(_, is_set)| *is_set) {
        return Err(Failure::Usage(format!("--{flag}: does not apply to single-use machines; remove it")));
    }
    let hosts = flags.common.state.as_ref().map(|state| state.join("hosts.json"));
    let mut platform =
        FakePlatform::new(&options, hosts).map_err(|error| Failure::Usage(error.to_string()))?;
    platform.node_classes.clone_from(&flags.node_classes);
    platform.sold_out.clone_from(&flags.async_stock_out);
    platform.spot_notices.clone_from(&flags.spot_notices);
    Ok(platform)
}

fn run(flags: &Flags) -> Outcome {
    flags.common.log.start();
    let mut server = Server::new("fakecloud", &flags.addr, &flags.common)?;
    if flags.single_use || flags.node_classes.is_some() {
        server.reconcile_interval =
            flags.node_classes.as_ref().map(|_| Duration::from_secs(2)).or(server.reconcile_interval);
        return server.serve_platform(Arc::new(platform(flags)?));
    }
    let mut cloud = FakeCloud::new(options(flags)?).map_err(|error| Failure::Usage(error.to_string()))?;
    if let Some(command) = &flags.ready_command {
        cloud = cloud.ready_command(command.clone());
    }
    if let Some(file) = &flags.spot_notices {
        cloud = cloud.spot_notices(file);
    }
    if flags.like_public_providers {
        cloud = cloud.like_public_providers(flags.boot_time);
    }
    cloud = flags.async_stock_out.iter().map(String::as_str).fold(cloud, FakeCloud::async_stock_out);
    if let Some(store) = server.store()? {
        cloud = cloud.store(store);
    }
    if let Some(state) = &flags.common.state {
        cloud = cloud.receipts(state.join("receipts"));
    }
    let cloud = cloud.kit(|kit| server.configure(kit));
    server.serve(async |listener| Ok(cloud.start(listener).await?.into_kit()))
}
