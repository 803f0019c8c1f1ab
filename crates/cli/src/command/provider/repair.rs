//! `bigfleet provider repair`: lists, repairs or releases a provider's Failed machines through its local admin
//! socket. These operations are deliberately not available over the network.

use std::path::{Path, PathBuf};

use bigfleet_provider_kit::server::admin_socket::{RepairRequest, Reply, ask, socket_in};
use bigfleet_provider_kit::server::cleanup::{self, Action, Report, Request};
use clap::{Arg, ArgAction, ArgGroup, ArgMatches, Command};
use comfy_table::{Table, presets};

use crate::console::print;
use crate::ctl::output::{or_dash, printable};
use crate::outcome::{Failure, Outcome, block_on, say};

pub(super) fn command() -> Command {
    let switch = |name: &'static str| Arg::new(name).long(name).action(ArgAction::SetTrue);
    let option = |name: &'static str, value| Arg::new(name).long(name).value_name(value);
    let seconds = |text: &str| {
        let grace = bigfleet_types::duration::parse(text).map_err(|error| error.to_string())?;
        u32::try_from(grace.as_secs()).map_err(|_| "is longer than 136 years".to_owned())
    };
    Command::new("repair")
        .about("List, repair or release the Failed machines of a provider that runs on this host")
        .after_help(
            "Without --list or --release, each machine returns to the state that the backend reports (Idle with a host, \
             Speculative without), and its host is not touched. A machine must match every given selector: the IDs, --cluster and --cause.",
        )
        .arg(Arg::new("machine").num_args(1..).help("IDs of the Failed machines to select"))
        .arg(option("state", "FOLDER").help("The provider's --state directory"))
        .arg(option("admin-socket", "PATH").conflicts_with("state").help("The provider's --admin-socket path"))
        .arg(
            switch("list")
                .conflicts_with_all(["release", "dry-run"])
                .help("Show Failed machines with their host and cause; change nothing"),
        )
        .arg(switch("release").help("Drain the machines that are bound, then delete their hosts"))
        .arg(switch("all").conflicts_with_all(["machine", "cluster", "cause"]).help("Select every Failed machine"))
        .arg(option("cluster", "ID").help("Select the Failed machines bound to this cluster"))
        .arg(option("cause", "TEXT").help("Select the Failed machines whose cause contains this text"))
        .arg(switch("dry-run").help("Show what would be done; change nothing"))
        .arg(switch("skip-drain").requires("release").help("Release without draining; pods on the hosts are lost"))
        .arg(
            option("grace", "DURATION")
                .value_parser(seconds)
                .requires("release")
                .conflicts_with("skip-drain")
                .help("Grace period for pods when a released machine is drained [default: 10m]"),
        )
        .group(ArgGroup::new("selection").args(["machine", "all", "cluster", "cause", "list"]).multiple(true).required(true))
}

/// The default of `--grace`, in seconds. It matches the shard's grace period for a reclaimed machine.
const GRACE_SECONDS: u32 = 600;

pub(super) fn run(matches: &ArgMatches) -> Outcome {
    let text = |name| matches.get_one::<String>(name);
    let socket = text("admin-socket").map(PathBuf::from);
    let socket = socket.or_else(|| text("state").map(|folder| socket_in(folder.as_ref())));
    let socket = socket.ok_or_else(|| {
        Failure::Usage("name the provider by its --state folder or its --admin-socket".into())
    })?;
    // An unset shell variable must not select the whole fleet.
    if let Some(name) = ["cluster", "cause"].into_iter().find(|name| text(name).is_some_and(String::is_empty))
    {
        return Err(Failure::Usage(format!("--{name}: is empty; use --all to select every Failed machine")));
    }
    let ids: Vec<String> = matches.get_many("machine").into_iter().flatten().cloned().collect();
    let mut request = Request::default();
    request.action = match (matches.get_flag("list"), matches.get_flag("release")) {
        (true, _) => Action::List,
        (false, true) => Action::Release,
        (false, false) => Action::Repair,
    };
    request.machines = ids.iter().cloned().collect();
    request.cluster = text("cluster").cloned();
    request.cause = text("cause").cloned();
    request.dry_run = matches.get_flag("dry-run");
    request.skip_drain = matches.get_flag("skip-drain");
    request.grace_seconds = matches.get_one("grace").copied().unwrap_or(GRACE_SECONDS);
    let filtered = request.cluster.is_some() || request.cause.is_some();
    if request.action == Action::Repair && !ids.is_empty() && !filtered && !request.dry_run {
        return block_on(repair_by_id(&socket, ids));
    }
    block_on(clean_up(&socket, &request))
}

/// Uses the one request that providers built with any version of the kit understand.
async fn repair_by_id(socket: &Path, machines: Vec<String>) -> Outcome {
    let mut refused = Vec::new();
    for machine in machines {
        match ask(socket, &RepairRequest { repair: machine.clone() }).await? {
            Reply::Repaired(state) => print(&format!("{machine} {state}\n"))?,
            Reply::Refused(reason) => refused.push(printable(&format!("{machine}: not repaired: {reason}"))),
        }
    }
    if refused.is_empty() { Ok(()) } else { Err(Failure::Unmet(refused)) }
}

async fn clean_up(socket: &Path, request: &Request) -> Outcome {
    let verb = match request.action {
        Action::List => "listed",
        Action::Release => "released",
        _ => "repaired",
    };
    let (mut done, mut refused, mut printed) = (Vec::new(), 0, Ok(()));
    cleanup::run(socket, request, |report| match &report.result {
        Err(reason) => {
            refused += 1;
            say(&printable(&format!("{}: not {verb}: {reason}", report.machine)));
        }
        Ok(result) => {
            if request.action != Action::List && printed.is_ok() {
                let would = if request.dry_run { "would be " } else { "" };
                printed = print(&(printable(&format!("{} {would}{result}", report.machine)) + "\n"));
            }
            done.push(report);
        }
    })
    .await?;
    printed?;
    if request.action == Action::List {
        list(&mut done)?;
    } else if request.dry_run {
        say(&format!("dry run: {} would be {verb}; nothing was changed", done.len()));
    } else {
        say(&format!("{} {verb}, {refused} refused", done.len()));
    }
    if refused == 0 { Ok(()) } else { Err(Failure::Said(1)) }
}

fn list(machines: &mut [Report]) -> Outcome {
    machines.sort_by(|a, b| a.machine.cmp(&b.machine));
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(["MACHINE", "HOST", "CLUSTER", "$/HOUR", "CAUSE"]);
    for report in &*machines {
        let price = format!("{:.4}", report.price_per_hour);
        let cells = [&report.machine, &report.host, &report.cluster, &price, &report.cause];
        table.add_row(cells.map(|text| or_dash(&printable(text))));
    }
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    print(&table.lines().map(|line| line.trim_end().to_owned() + "\n").collect::<String>())?;
    let hosts = machines.iter().filter(|report| !report.host.is_empty());
    let (count, cost) =
        hosts.fold((0, 0.0), |(count, cost), report| (count + 1, cost + report.price_per_hour));
    say(&format!("{} Failed; {count} with a host, at ${cost:.2} an hour", machines.len()));
    Ok(())
}
