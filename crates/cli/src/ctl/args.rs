//! The command line of `bigfleet ctl`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::{Arg, ArgGroup, Command, value_parser};

use super::flags::{option, switch, wide};

fn limit(help: &'static str) -> Arg {
    option("limit", "N", help).value_parser(value_parser!(u32).range(1..))
}

fn cluster() -> Arg {
    option("cluster", "ID", "Show only this cluster")
}

fn namespace() -> Arg {
    option("namespace", "NAME", "Show only this namespace").short('n')
}

fn need() -> Arg {
    option("need", "FINGERPRINT", "Show only Needs whose fingerprint starts with these hexadecimal digits")
}

/// Accepts a number of seconds, or a duration of whole seconds such as `30s` or `1.5m`.
fn timeout_seconds(text: &str) -> Result<u64, &'static str> {
    let duration = || bigfleet_types::duration::parse(text).ok().filter(|time| time.subsec_nanos() == 0);
    let seconds = text.parse().ok().or_else(|| duration().map(|time| time.as_secs()));
    seconds.filter(|seconds| (1..=600).contains(seconds)).ok_or("write 1 to 600 seconds, such as 30 or 2m")
}

fn labels(text: &str) -> Result<BTreeMap<String, String>, &'static str> {
    let pair = |term: &str| {
        let (key, value) = term.split_once('=').filter(|(key, _)| !key.is_empty() && !key.ends_with('!'))?;
        Some((key.trim().to_owned(), value.trim_start_matches('=').trim().to_owned()))
    };
    text.split(',')
        .map(pair)
        .collect::<Option<_>>()
        .ok_or("write KEY=VALUE, and separate several with commas")
}

/// The filters that `actions` and `audit` share.
fn record_filters() -> [Arg; 7] {
    [
        cluster(),
        option("machine", "ID", "Show only this machine"),
        need(),
        option("kind", "KINDS", "Show only these comma-separated action kinds, such as Provision,Preempt"),
        option("outcome", "OUTCOMES", "Show only these comma-separated outcomes, such as failed,join-failed"),
        option("since", "TIME", "Show records from this time on: RFC 3339, or an age such as 15m"),
        option("until", "TIME", "Show records before this time: RFC 3339, or an age such as 15m"),
    ]
}

pub(crate) fn command() -> Command {
    let global = |name, value, default: &'static str, help| {
        option(name, value, help).default_value(default).global(true)
    };
    Command::new("ctl")
        .about("Explain pods, nodes and costs, inspect a running fleet and administer its coordinator")
        .subcommand_required(true)
        .args([
            global("shard", "HOST:PORT", "127.0.0.1:7780", "Address of the shard [env: BIGFLEET_SHARD]"),
            switch("kubectl", "Reach the shard through kubectl, with the client certificate from its Secret, as `kubectl bigfleet` does").global(true),
            option("kubeconfig", "FILE", "Kubeconfig file of the cluster that runs the shard; implies --kubectl").global(true),
            option("context", "NAME", "Kubeconfig context of the cluster that runs the shard; implies --kubectl").global(true),
            option("shard-service", "[NAMESPACE/]NAME", "Service of the shard, if that cluster runs several; implies --kubectl").global(true),
            global("provider", "HOST:PORT", "127.0.0.1:9000", "Address of the provider"),
            global(
                "coordinator",
                "HOST:PORT,...",
                "127.0.0.1:7790",
                "Addresses of the coordinator replicas; one of them is enough",
            ),
            global("timeout", "SECONDS", "10", "Timeout of each call, in seconds (1 to 600) or as a duration such as 2m").value_parser(timeout_seconds),
            global("output", "FORMAT", "table", "Output format; only `cost` supports csv").short('o').value_parser(["table", "wide", "json", "yaml", "csv"]),
            switch("no-headers", "Omit the header row of tables").global(true),
            option("tls-cert", "FILE", "Client certificate (PEM) of the admin or readonly identity [env: BIGFLEET_TLS_CERT]").global(true),
            option("tls-key", "FILE", "Private key (PEM) of --tls-cert [env: BIGFLEET_TLS_KEY]").global(true),
            option("tls-ca", "FILE", "CA certificates (PEM) that servers' certificates are verified against [env: BIGFLEET_TLS_CA]")
                .global(true),
        ])
        .subcommands([
            explain(),
            workloads(),
            nodes(),
            Command::new("pools")
                .about("List the CapacityPools with their limits, nodes, cost and rollouts")
                .after_help(
                    "LIMITS shows use and limit. COMMITTED counts the nodes to which a commitment applies, DRIFTED those \
                     that no longer match the pool, and LEAVING those that are empty or being emptied. `nodes --search \
                     POOL` says what keeps each node.",
                )
                .args([cluster(), wide()]),
            cost(),
            Command::new("compare")
                .about("Compare each NodePool's bill, evictions and waits before and after its takeover from Karpenter")
                .after_help(
                    "HOURS is the recorded time, and GAP what is left out. CORES are the requests, as the cores that would cost \
                     the same. $/H is at list prices. EVICTIONS are for 1,000 pods in an hour. WAIT is the mean time from a \
                     pod's creation to its binding, and SLOW the share of pods that waited for more than a minute.",
                )
                .arg(cluster()),
            Command::new("doctor").about("Check connections, certificates, versions, clocks, the provider, the fleet policy, and that Pending pods are reported").after_help(
                "Checks the shard, and the coordinator and the provider if their flags are given. With only those \
                 flags, the shard is skipped. Exits with status 1 when a check fails; a warning does not change the status.",
            ),
            Command::new("status").about("Show whether the shard decides and acts, what blocks it, and the fleet's totals"),
            needs(),
            machines(),
            policy(),
            Command::new("export")
                .about("Save the shard's machines and demand as a file for `bigfleet what-if` and `bigfleet decide`")
                .arg(
                    Arg::new("file")
                        .value_name("FILE")
                        .value_parser(value_parser!(PathBuf))
                        .help("File to write; an existing file is replaced only if the export completes [default: standard output]"),
                ),
            Command::new("actions")
                .about("List the shard's most recent actions")
                .args(record_filters())
                .args([
                    limit("Maximum number of records to show, counted from the newest").default_value("50"),
                    option("search", "TEXT", "Show only records whose node, workload, reason or detail contains this text"),
                    switch("follow", "Keep running and print new records as they are written"),
                ]),
            Command::new("sessions")
                .about("List each cluster's connection state, last report, pending pods and nodes")
                .args([cluster(), switch("disconnected", "Show only clusters whose operator is not connected"), wide()]),
            Command::new("release-cluster")
                .about("Give back the machines of a deleted cluster, and admit another cluster with its id")
                .after_help("Without --yes, it shows the machines and their cost, and exits with status 1. Under TLS it needs the admin identity.")
                .args([
                    option("cluster", "ID", "The cluster; its operator must not be connected").required(true),
                    switch("yes", "Confirm the release, which ends any pod that still runs on the machines"),
                    switch("keep-machines", "Only forget the cluster's identity, and stop holding Idle hosts for it"),
                ]),
            Command::new("forget-provider")
                .about("Confirm that the hosts of a removed provider are gone, so that doctor stops reporting them")
                .after_help("Without --yes, it shows the hosts and their cost, and exits with status 1. Under TLS it needs the admin identity.")
                .args([
                    option("name", "NAME", "The provider's name; default for the one of --provider-addr").required(true),
                    switch("yes", "Confirm that its hosts are deleted; BigFleet deletes none of them"),
                ]),
            Command::new("domains")
                .about("Count machines and gangs by zone, rack or another topology label")
                .arg(option("key", "LABEL", "Topology label to group by").default_value(bigfleet_types::keys::ZONE)),
            Command::new("audit")
                .about("Filter and print audit log files")
                .arg(
                    Arg::new("files")
                        .value_name("FILE")
                        .num_args(1..)
                        .required(true)
                        .value_parser(value_parser!(PathBuf))
                        .help("Files written by a shard's --audit-log"),
                )
                .args(record_filters())
                .arg(switch("rotated", "Also read the rotated files FILE.8 to FILE.1, oldest first")),
            Command::new("watch").about("Poll the shard and the provider, and print changes of machines, Needs and hourly cost").args([
                option("interval", "SECONDS", "Seconds between two polls, from 1 to 3600")
                    .default_value("2")
                    .value_parser(value_parser!(u64).range(1..=3600)),
                option("count", "N", "Exit after this many polls [default: never]")
                    .value_parser(value_parser!(u64).range(1..)),
            ]),
        ])
        .subcommands(super::coordinator::commands())
}

fn explain() -> Command {
    const NAMES: [&str; 5] = ["name", "pod", "workload", "node", "machine"];
    Command::new("explain")
        .about("Explain what a pod waits for, why its machine's type was chosen, or what keeps a node")
        .after_help(
            "Examples of NAME: web, pod/web-6dd6-x7k2p, deploy/web, payments/web, node/worker-1.\n\n\
             Without a namespace, all are searched. Through kubectl, that of the kubeconfig's context comes first.",
        )
        .args([
            Arg::new("name").value_name("NAME").num_args(1..=2).help("A pod, workload or node: NAME, KIND/NAME or KIND NAME"),
            option("pod", "[NAMESPACE/]NAME", "Explain this pod"),
            option("workload", "[NAMESPACE/][KIND/]NAME", "Explain this workload, such as a Deployment"),
            option("node", "NAME", "Explain this node"),
            namespace().help("Namespace of the pod or workload"),
            option("cluster", "ID", "Look for the name in this cluster. Alone: explain the cluster's pods that lack machines"),
            need()
                .conflicts_with_all(NAMES)
                .help("Explain only the Needs whose fingerprint starts with these hexadecimal digits"),
            option("machine", "ID", "Explain this machine").conflicts_with("cluster"),
        ])
        .group(ArgGroup::new("one").args(NAMES))
        .group(ArgGroup::new("subject").args(NAMES).arg("cluster").multiple(true).required(true))
}

fn workloads() -> Command {
    Command::new("workloads")
        .about("List workloads with their pods, their cost and why pods are pending")
        .after_help(
            "A workload is a controller, such as a Deployment, or a pod without one. BOUND counts the pods that have a \
             node. $/H is their share of the price of their machines, by their requests.",
        )
        .args([
            cluster(),
            namespace(),
            switch("all-namespaces", "Show all namespaces, which is the default").short('A').conflicts_with("namespace"),
            option("kind", "KIND", "Show only this kind, such as StatefulSet"),
            option("search", "TEXT", "Show only workloads whose cluster, namespace or name contains this text"),
            switch("pending", "Show only workloads that have pending pods"),
            limit("Maximum number of workloads to show"),
            wide(),
        ])
}

fn nodes() -> Command {
    Command::new("nodes")
        .about("List the nodes of the fleet's machines with their use, their price and what keeps them")
        .after_help("CPU and MEMORY are what the node's pods request, as a share of what is allocatable.")
        .args([
            cluster(),
            option(
                "search",
                "TEXT",
                "Show only nodes whose name, machine, cluster, pool, type or zone contains this text",
            ),
            option("selector", "KEY=VALUE,...", "Show only nodes whose machines have these labels")
                .short('l')
                .value_parser(labels),
            limit("Maximum number of nodes to show"),
            wide(),
        ])
}

fn cost() -> Command {
    Command::new("cost")
        .about("Show the cost by cluster, namespace, workload or kind of machine, now or day by day")
        .after_help(
            "The figures are the provider's prices with the fleet policy's commitments, not an invoice. WASTE is the cost of \
             Idle on-demand and spot machines, and of unused commitments.\n\n\
             By namespace or workload, and with --days, pods are charged for what they request. Unused capacity is the \
             rest of a cluster's machines. Idle machines are billed and belong to no cluster.",
        )
        .args([
            cluster(),
            namespace(),
            option("by", "DIMENSIONS", "Group by namespace, by workload, or by any of cluster, type, zone, capacity, state, provider and pool, separated by commas")
                .default_value("cluster,type,state"),
            option("days", "N", "Show the last 1 to 35 days (UTC), including today, by cluster, namespace or workload")
                .value_parser(value_parser!(i32).range(1..=35)),
            limit("Maximum number of clusters, namespaces or workloads to show; the rest are summed [default: 5000]"),
            wide().help("With --days, print a line for each day"),
        ])
}

fn needs() -> Command {
    Command::new("needs")
        .about("List each Need (a cluster's pods that have the same priority and constraints), and why it lacks machines")
        .after_help(
            "`workloads` shows the same pods by name.\n\n\
             REQUESTS is the pods that need another machine, or else the largest pod. PENDING counts the pods that are \
             not bound to a node, and FOR is how long machines have been lacking. With --wide, DECIDED counts the \
             machines chosen for the Need, and DELIVERED those of them that the provider has configured. Once a \
             cluster reports on a node, that node leaves both counts.\n\n\
             STATUS: unmet (see WHY), waiting (chosen machines are blocked), coming (they are on their way), \
             pending (pods wait for the scheduler), satisfied, or replacement (a machine is sought \
             for pods that already run, or for headroom).",
        )
        .args([
            cluster(),
            switch("unmet", "Show only Needs that lack machines; the same as --status unmet,waiting").conflicts_with("status"),
            option("status", "STATUSES", "Show only these comma-separated statuses, such as coming,pending"),
            need(),
            limit("Maximum number of Needs to show"),
            wide(),
        ])
}

fn policy() -> Command {
    Command::new("policy")
        .about("Show the fleet policy's limits and how much of them is used, or check a policy file")
        .after_help(
            "With --coordinator and no --shard, every registered shard is asked and their files are compared.\n\n\
             LIMITS and FLOOR are written USED/BOUND. PREEMPTION is how many machines with pods the cluster may lose \
             now, of how many in a period.",
        )
        .args([
            cluster(),
            option("check", "FILE", "Validate this policy file without asking a shard; exits with status 2 if it is invalid")
                .value_parser(value_parser!(PathBuf))
                .conflicts_with("cluster"),
            wide(),
        ])
}

fn machines() -> Command {
    Command::new("machines")
        .about("List machines with their state and price, and why each is in use or not")
        .after_help(
            "A Speculative machine is one that the provider offers and that has not been bought; it costs nothing.\n\n\
             The shard is asked, unless only --provider is given. If the shard cannot answer, the provider is asked \
             instead; NODE, AGE, WHY, --why and --summary are then not available.",
        )
        .args([
            cluster(),
            option("state", "STATES", "Show only these comma-separated states, such as Idle,Failed"),
            option("type", "TYPE", "Show only this instance type"),
            option("zone", "ZONE", "Show only this zone"),
            option("provider-name", "NAME", "Show only the machines of this provider of the shard; default is the unnamed one"),
            option("capacity", "TYPES", "Show only these comma-separated capacity types, such as spot,on-demand"),
            option("why", "REASONS", "Show only machines with these comma-separated values in the WHY column, such as excess,stuck"),
            option("search", "TEXT", "Show only machines whose ID, host, node, cluster, type, zone or error contains this text"),
            limit("Maximum number of machines to show"),
            switch("summary", "Print counts and dollars per hour instead of single machines").conflicts_with("limit"),
        ])
}
