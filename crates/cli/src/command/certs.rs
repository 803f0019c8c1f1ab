//! `bigfleet certs`: a certificate authority and certificates for a first installation.

mod add_cluster;
mod cluster_keys;
mod installation;
mod issuer;
mod join_token;
mod keep;
mod names;
pub(super) mod secrets;

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use base64::Engine as _;
use bigfleet_net::tls::issue::{Authority, write_private};
use bigfleet_net::tls::{Files, Identity, Role};
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

use super::{Failure, Outcome, print};
use names::{IDENTITY_LABEL, host, identity, secret_name, service_names};

/// Holds the Secrets of all servers. No id can have this name.
const SERVER_SECRETS: &str = "control_plane";

pub(super) fn command() -> Command {
    let option = |name: &'static str, value: &'static str, help: &'static str| {
        Arg::new(name).long(name).value_name(value).help(help)
    };
    let count = |name, help| {
        option(name, "N", help).default_value("0").value_parser(value_parser!(u16).range(..=2000))
    };
    Command::new("certs")
        .about("Create a certificate authority, and issue or renew certificates")
        .after_help(
            "Each identity gets DIR/ID/tls.crt, tls.key and ca.crt. The Secrets that the Helm charts mount are in \
             DIR/control_plane/ for servers and in DIR/ID/secret.yaml for a cluster or readonly. DIR/ca.key can issue any identity: \
             keep it off the clusters.",
        )
        .subcommands([join_token::command(), add_cluster::command(), keep::PROGRAM.command()])
        .args_conflicts_with_subcommands(true)
        .args([
            Arg::new("identities")
                .value_name("IDENTITY")
                .num_args(0..)
                .value_parser(identity)
                .help("Identities to issue certificates for: admin, readonly, cluster/ID, shard/ID, coordinator/ID or provider/ID"),
            option("dir", "DIR", "Directory of the CA and the certificates; a CA is created if there is none")
                .default_value("certs")
                .value_parser(value_parser!(PathBuf)),
            count("shards", "Also issue certificates for this many shards, named bigfleet-shard-0 and so on as in the Helm chart"),
            count("coordinators", "Also issue certificates for this many coordinator replicas, named bigfleet-coordinator-0 and so on"),
            option("host", "NAME", "Additional DNS name or IP address for shard and provider certificates; may be repeated")
                .action(ArgAction::Append)
                .value_parser(host),
            option("namespace", "NAME", "Kubernetes namespace of the Secrets and Services")
                .default_value("bigfleet-system")
                .value_parser(host),
            option("days", "N", "Validity of the certificates in days, from 1 to 3650")
                .default_value("365")
                .value_parser(value_parser!(u16).range(1..=3650)),
        ])
}

pub(super) fn run(matches: &ArgMatches) -> Outcome {
    match matches.subcommand() {
        Some(("add-cluster", matches)) => add_cluster::run(matches),
        Some(("join-token", matches)) => join_token::run(matches),
        Some((_, matches)) => keep::PROGRAM.start(matches),
        None => write_files(matches),
    }
}

fn write_files(matches: &ArgMatches) -> Outcome {
    let number = |name| matches.get_one::<u16>(name).copied().unwrap_or_default();
    let mut identities: Vec<Identity> =
        matches.get_many("identities").into_iter().flatten().cloned().collect();
    for (role, count) in [(Role::Shard, number("shards")), (Role::Coordinator, number("coordinators"))] {
        identities.extend((0..count).map(|n| Identity { role, id: format!("bigfleet-{}-{n}", role.name()) }));
    }
    if identities.is_empty() {
        let example = "bigfleet certs --shards 1 --coordinators 3 admin cluster/prod";
        return Err(Failure::Usage(format!("name at least one identity, as in `{example}`")));
    }
    let dir = matches.get_one::<PathBuf>("dir").map_or(Path::new("."), PathBuf::as_path);
    let namespace = matches.get_one::<String>("namespace").map_or("", String::as_str);
    let until = SystemTime::now() + Duration::from_hours(24 * u64::from(number("days")));
    let authority = Authority::open(dir)?;
    for identity in &identities {
        let name = if identity.id.is_empty() { identity.role.name() } else { &identity.id };
        let mut hosts = service_names(identity, namespace);
        if matches!(identity.role, Role::Shard | Role::Provider) {
            hosts.extend(matches.get_many::<String>("host").into_iter().flatten().cloned());
        }
        let files = authority.issue(&dir.join(name), identity, &hosts, until)?;
        if let Some(secret) = secret_name(identity) {
            let path = match identity.role {
                Role::Cluster | Role::Readonly => dir.join(name).join("secret.yaml"),
                _ => dir.join(SERVER_SECRETS).join(format!("{secret}.yaml")),
            };
            write_private(&path, &manifest(&secret, namespace, identity.role, &files)?)?;
        }
        print(&format!("issued {identity} in {}\n", dir.join(name).display()))?;
    }
    Ok(())
}

fn manifest(name: &str, namespace: &str, role: Role, files: &Files) -> std::io::Result<String> {
    let encoded =
        |path| std::fs::read(path).map(|bytes| base64::engine::general_purpose::STANDARD.encode(bytes));
    Ok(format!(
        "apiVersion: v1\nkind: Secret\nmetadata:\n  name: {name:?}\n  namespace: {namespace:?}\n  \
         labels:\n    {IDENTITY_LABEL}: {}\ntype: kubernetes.io/tls\ndata:\n  tls.crt: {}\n  tls.key: {}\n  ca.crt: {}\n",
        role.name(),
        encoded(&files.cert)?,
        encoded(&files.key)?,
        encoded(&files.ca)?
    ))
}
