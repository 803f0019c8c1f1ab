//! `bigfleet what-if FILE`.

use std::path::{Path, PathBuf};

use bigfleet_decide::State;
use bigfleet_input::Limits;
use bigfleet_inspect::describe::vector;
use bigfleet_what_if::{Change, Demand, Error, Machines, Prediction, Totals};
use clap::{Arg, ArgAction, ArgGroup, ArgMatches, Command};

use super::decide::{content, file, file_arg, shard_arg};
use super::{Failure, Outcome};
use crate::ctl::output::{self, Format, printable};

type Parse = fn(&str) -> Result<Change, String>;

/// Each change's flag, value, help and parser.
const CHANGES: [(&str, &str, &str, Parse); 7] = [
    (
        "add",
        "CLUSTER=MANIFEST",
        "Add the workloads of a Kubernetes manifest, a file or a directory, to a cluster",
        add,
    ),
    ("lose-zone", "ZONE", "Remove all machines and Speculative slots of this zone", |zone| {
        Ok(Change::LoseZone { zone: zone.to_owned() })
    }),
    ("lose-provider", "NAME", "Remove all machines and Speculative slots of this provider", |name| {
        Ok(Change::LoseProvider { provider: name.to_owned() })
    }),
    (
        "lose-spot",
        "TYPE",
        "Remove all spot machines and slots, or with =TYPE those of one instance type",
        |name| Ok(Change::LoseSpot { instance_type: (!name.is_empty()).then(|| name.to_owned()) }),
    ),
    (
        "price",
        "TYPE[:CAPACITY]=DOLLARS",
        "Set the hourly price of an instance type, such as m5.large:spot=0.09",
        price,
    ),
    (
        "priority",
        "CLUSTER:FROM=TO",
        "Change the priority of a cluster's pods from one value to another, such as east:100=2000",
        priority,
    ),
    ("policy-file", "POLICY", "Set or replace the fleet policy with this file", |path| {
        let policy = content(Path::new(path), Limits::SETTINGS);
        Ok(Change::SetPolicy { policy: policy.map_err(|error| format!("{path} cannot be read: {error}"))? })
    }),
];

fn add(text: &str) -> Result<Change, String> {
    let (cluster, path) = text.split_once('=').ok_or("write CLUSTER=MANIFEST, such as east=web.yaml")?;
    let (cluster, path) = (cluster.to_owned(), Path::new(path));
    let cannot_read = |path: &Path, error| format!("{} cannot be read: {error}", path.display());
    let read = |path: &Path| content(path, Change::MANIFEST_LIMITS).map_err(|error| cannot_read(path, error));
    if !path.is_dir() {
        return Ok(Change::AddManifest { cluster, manifest: read(path)? });
    }
    // As with `kubectl apply -f`, subdirectories and other files are skipped.
    let entries = path.read_dir().and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut paths: Vec<PathBuf> = entries.map_err(|error| cannot_read(path, error))?;
    paths.retain(|one| {
        one.is_file() && one.extension().is_some_and(|end| end == "yaml" || end == "yml" || end == "json")
    });
    paths.sort();
    let files = paths.iter().map(|path| Ok((path.display().to_string(), read(path)?)));
    Ok(Change::AddFiles { cluster, files: files.collect::<Result<_, String>>()? })
}

fn price(text: &str) -> Result<Change, String> {
    let parts = text.rsplit_once('=').and_then(|(what, dollars)| Some((what, dollars.parse().ok()?)));
    let (what, dollars_per_hour) =
        parts.ok_or("write TYPE=DOLLARS or TYPE:CAPACITY=DOLLARS, such as m5.large:spot=0.09")?;
    let (instance_type, capacity_type) =
        what.rsplit_once(':').map_or((what, None), |(name, capacity)| (name, Some(capacity.to_owned())));
    Ok(Change::SetPrice { instance_type: instance_type.to_owned(), capacity_type, dollars_per_hour })
}

fn priority(text: &str) -> Result<Change, String> {
    let change = text.rsplit_once(':').and_then(|(cluster, priorities)| {
        let (from, to) = priorities.split_once('=')?;
        Some(Change::SetPriority {
            cluster: cluster.to_owned(),
            from: from.parse().ok()?,
            to: to.parse().ok()?,
        })
    });
    Ok(change.ok_or("write CLUSTER:FROM=TO with whole numbers, such as east:100=2000")?)
}

pub(super) fn command() -> Command {
    let flag = |(name, value, help, _): (&'static str, &'static str, &'static str, Parse)| {
        Arg::new(name).long(name).value_name(value).help(help).action(ArgAction::Append)
    };
    Command::new("what-if")
        .about("Apply changes to a saved fleet, run the engine until it settles, and print the difference")
        .after_help("Changes may be repeated and combined. Nothing is sent to a fleet.")
        .arg(file_arg("A file written by `bigfleet ctl export`; - reads standard input"))
        .args(CHANGES.map(flag))
        .mut_arg("lose-spot", |flag| flag.num_args(0..=1).require_equals(true).default_missing_value(""))
        .group(ArgGroup::new("change").args(CHANGES.map(|(name, ..)| name)).multiple(true).required(true))
        .arg(shard_arg())
        .arg(output_arg())
}

pub(super) fn output_arg() -> Arg {
    let formats = ["table", "json", "yaml"];
    Arg::new("output")
        .long("output")
        .short('o')
        .value_name("FORMAT")
        .value_parser(formats)
        .default_value("table")
        .help("Output format")
}

pub(super) fn run(matches: &ArgMatches) -> Outcome {
    let mut given = Vec::new();
    for (flag, _, _, parse) in CHANGES {
        let values = matches.get_many::<String>(flag).into_iter().flatten();
        let places = matches.indices_of(flag).into_iter().flatten();
        given.extend(
            places.zip(values).map(|(place, value)| (place, format!("--{flag} {value}"), parse(value))),
        );
    }
    given.sort_by_key(|(place, ..)| *place);
    let refuse = |index: usize, problem: &str| {
        let message = format!("what-if {}: {problem}", given[index].1.trim_end());
        Failure::Usage(Vec::from_iter(message.lines().map(printable)).join("\n"))
    };
    let changes = given
        .iter()
        .enumerate()
        .map(|(index, (.., change))| change.clone().map_err(|problem| refuse(index, &problem)));
    let changes: Vec<Change> = changes.collect::<Result<_, _>>()?;
    let (name, bytes) = file(matches, "what-if")?;
    let mut state = State::read(&bytes).map_err(|refused| Failure::Refused(format!("{name}: {refused}")))?;
    state.shard = matches.get_one("shard").cloned();
    let prediction = bigfleet_what_if::predict(&state, &changes, None).map_err(|error| match error {
        Error::Change { index, problem } => refuse(index, &problem),
        Error::Count(_) | Error::TooLarge(_) => Failure::Usage(format!("what-if: {error}")),
        _ => error.into(),
    })?;
    output::document(Format::of(matches), &prediction, || lines(&prediction))
}

fn machines(row: &Machines) -> String {
    let Machines { machines, instance_type, capacity_type, zone, dollars_per_hour, .. } = row;
    let provider = row.provider.as_ref().map(|name| format!(" of {name}")).unwrap_or_default();
    let cluster = row.cluster.as_deref().unwrap_or("no cluster");
    format!(
        "{machines:+} {instance_type} ({capacity_type}, {}){provider} in {cluster}: {dollars_per_hour:+.2} $/h",
        output::or_dash(zone)
    )
}

fn demand(row: &Demand) -> String {
    let pods = row
        .pods
        .map(|pods| format!(" for {pods} pod{}", if pods == 1 { "" } else { "s" }))
        .unwrap_or_default();
    format!(
        "{} at priority {} lacks {}{pods}: {}",
        row.cluster,
        row.priority,
        vector(&row.missing),
        row.reason
    )
}

fn lines(prediction: &Prediction) -> Vec<String> {
    let Prediction { without, with, dollars_per_hour_change, .. } = prediction;
    let row =
        |label: &str, of: fn(&Totals) -> String| format!("{label:<20}{:>10}{:>10}", of(without), of(with));
    let mut lines = vec![
        format!("{:<20}{:>10}{:>10}", "At rest", "without", "with"),
        row("Dollars an hour", |totals| format!("{:.2}", totals.dollars_per_hour))
            + &format!("  ({dollars_per_hour_change:+.2})"),
        row("Machines", |totals| totals.machines.to_string()),
        row("Machines bought", |totals| totals.bought.to_string()),
        row("Machines preempted", |totals| totals.preempted.to_string()),
        row("Unmet Needs", |totals| totals.unmet_needs.to_string()),
        String::new(),
    ];
    let preempted = prediction.preempted.iter().map(|row| {
        let priority = row.priority.map(|priority| format!(" at priority {priority}")).unwrap_or_default();
        format!(
            "{} from {}{priority}, for {} at priority {}",
            row.machines, row.cluster, row.by_cluster, row.by_priority
        )
    });
    lines.extend(output::fields("Lost", prediction.lost.iter().map(machines)));
    lines.extend(output::fields("Bought", prediction.bought.iter().map(machines)));
    lines.extend(output::fields("Released", prediction.released.iter().map(machines)));
    lines.extend(output::fields("Preempted", preempted));
    lines.extend(output::fields("Unmet", prediction.unmet.iter().map(demand)));
    lines.extend(output::fields(
        "Met",
        prediction.met.iter().map(|row| format!("{} at priority {}", row.cluster, row.priority)),
    ));
    lines.extend(output::fields("Fleet", prediction.fleet.iter().map(machines)));
    lines.extend(output::fields("Note", prediction.notes.iter().cloned()));
    lines
}
