//! `ctl export` and `what-if` against what a live `all-in-one` then does.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use bigfleet_net::{channel, listen};
use bigfleet_proto::v1alpha1::shard_inspect_client::ShardInspectClient;
use bigfleet_proto::v1alpha1::{self as wire, CapacityNeed, MachineState, OperatorMessage, operator_message};
use bigfleet_provider_kit::Kind;
use bigfleet_provider_kit::fakecloud::{self, FakeCloud};
use bigfleet_types::chance::{Rng as _, Seeded};
use futures::StreamExt as _;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tonic::transport::Channel;

use crate::ctl::{assert_has, ctl};
use crate::peers::{RawOperator, rollup};
use crate::process::{PATIENCE, Program, run, stderr, stdout};

const CLUSTERS: [&str; 2] = ["east", "west"];
const PRIORITIES: [i32; 2] = [100, 1000];
const STAGED: [Kind; 2] = [Kind::Create, Kind::Drain];
const FLAGS: [&str; 8] = [
    "--shard-listen=127.0.0.1:0",
    "--shard-metrics-addr=0",
    "--coordinator-listen=0",
    "--cycle-interval=250ms",
    "--reclaim-after=0",
    "--reclaim-cap-fraction=0",
    "--empty-rollup-guard=false",
    "--log-level=warn",
];

/// The facts that both a prediction and a live fleet provide. Idle machines are excluded, because they are
/// released only after ten minutes.
#[derive(Debug, Default, Clone, PartialEq)]
struct Facts {
    /// By cluster, type and zone.
    bound: BTreeMap<[String; 3], i64>,
    cents_per_hour: i64,
    bought: i64,
    preempted: i64,
    /// The missing CPU by cluster and priority.
    unmet: BTreeMap<(String, i64), String>,
}

fn cents(dollars: f64) -> i64 {
    format!("{:.0}", dollars * 100.0).parse().unwrap()
}

fn row(priority: i32, cpu: u64, pods: u64) -> CapacityNeed {
    let amount = |cpu: u64| [("cpu".to_owned(), cpu.to_string())].into();
    CapacityNeed {
        priority,
        aggregate_resources: amount(cpu * pods),
        min_unit: amount(cpu),
        ..CapacityNeed::default()
    }
}

struct Live {
    cloud: fakecloud::Handle,
    shard: SocketAddr,
    inspect: ShardInspectClient<Channel>,
    operators: Vec<mpsc::Sender<OperatorMessage>>,
    demand: [Vec<CapacityNeed>; 2],
    folder: tempfile::TempDir,
    _program: Program,
}

impl Live {
    async fn start(demand: [Vec<CapacityNeed>; 2]) -> Self {
        let class = |name: &str, count, capacity, price, cpu| {
            json!({
                "name": name, "instance_type": name, "count": count, "capacity_type": capacity, "price_per_hour": price,
                "interruption_probability": if capacity == "spot" { 0.05 } else { 0.0 }, "resources": { "cpu": cpu }, "zones": ["a", "b"],
            })
        };
        let classes = json!([
            class("spot", 6, "spot", 0.1, "8"),
            class("small", 6, "on-demand", 0.3, "8"),
            class("big", 4, "on-demand", 0.7, "16")
        ]);
        let options =
            fakecloud::Options { classes: serde_json::from_value(classes).unwrap(), ..Default::default() };
        let cloud =
            FakeCloud::new(options).unwrap().start(listen::bind("127.0.0.1:0").await.unwrap()).await.unwrap();
        STAGED.iter().for_each(|kind| cloud.control().stage(*kind, true));
        let folder = tempfile::tempdir().unwrap();
        let places = [
            format!("--provider-addr={}", cloud.dial_addr()),
            format!("--data-dir={}", folder.path().display()),
        ];
        let mut program = Program::start(
            &[&["all-in-one", &places[0], &places[1]], &FLAGS[..]].concat(),
            &folder.path().join("log"),
        );
        let shard = tokio::task::block_in_place(|| program.ready("shard"));
        let inspect = ShardInspectClient::new(
            channel::connect_lazy(&shard.to_string(), &channel::Options::default()).unwrap(),
        );
        let mut operators = Vec::new();
        for cluster in CLUSTERS {
            operators.push(RawOperator::connect(shard, cluster).await.spawn());
        }
        Self { cloud, shard, inspect, operators, demand, folder, _program: program }
    }

    async fn until(&self, what: &str, holds: impl AsyncFn() -> bool) {
        let deadline = Instant::now() + PATIENCE;
        while !holds().await {
            assert!(Instant::now() < deadline, "never: {what}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    async fn status(&self) -> wire::GetStatusResponse {
        self.inspect.clone().get_status(wire::GetStatusRequest {}).await.unwrap().into_inner()
    }

    async fn needs(&self) -> Vec<wire::NeedView> {
        let needs = self
            .inspect
            .clone()
            .list_needs(wire::ListNeedsRequest::default())
            .await
            .unwrap()
            .into_inner()
            .needs;
        needs.into_iter().filter_map(|row| row.view).collect()
    }

    /// Applies a change while the shard is paused, so that it sees the whole change before it acts, as the
    /// prediction does.
    async fn apply(&self, change: impl AsyncFnOnce(&fakecloud::Control)) {
        self.set_paused(true).await;
        change(self.cloud.control()).await;
        for ((operator, cluster), rows) in self.operators.iter().zip(CLUSTERS).zip(&self.demand) {
            let payload = Some(operator_message::Payload::Rollup(rollup(cluster, 1, rows.clone())));
            operator.send(OperatorMessage { payload }).await.unwrap();
        }
        let wanted = |need: &CapacityNeed| (need.priority, need.aggregate_resources.clone());
        let mut rows = Vec::from_iter(self.demand.iter().flatten().map(wanted));
        rows.sort();
        let prices = Vec::from_iter(
            self.cloud
                .control()
                .machines()
                .iter()
                .map(|machine| (machine.id.clone(), machine.price_per_hour)),
        );
        let is_known = async || {
            let mut needs = Vec::from_iter(self.needs().await.iter().flat_map(|view| &view.need).map(wanted));
            needs.sort();
            let listed = self
                .inspect
                .clone()
                .list_machines(wire::ListMachinesRequest::default())
                .await
                .unwrap()
                .into_inner();
            needs == rows
                && prices
                    == Vec::from_iter(
                        listed
                            .machines
                            .into_iter()
                            .filter_map(|row| row.machine)
                            .map(|machine| (machine.id, machine.price_per_hour)),
                    )
        };
        self.until("the shard knows the change", is_known).await;
        self.set_paused(false).await;
    }

    async fn set_paused(&self, paused: bool) {
        let file = self.folder.path().join("shard/PAUSE");
        if paused { std::fs::write(file, "") } else { std::fs::remove_file(file) }.unwrap();
        self.until("the pause to change", async || self.status().await.paused == paused).await;
    }

    /// Waits for two consecutive cycles in which only staged operations are in flight, and returns their
    /// number.
    async fn wait_for_provider(&self) -> usize {
        let staged = || STAGED.iter().map(|kind| self.cloud.control().staged(*kind).len()).sum::<usize>();
        let quiet_since = std::cell::Cell::new(None);
        self.until("the shard to wait for the provider", async || {
            let status = self.status().await;
            let cycle = status.freshness.unwrap().cycle;
            let is_quiet =
                usize::try_from(status.queued_actions + status.operations_in_flight) == Ok(staged());
            quiet_since.set(quiet_since.get().or(Some(cycle)).filter(|_| is_quiet));
            quiet_since.get().is_some_and(|since| cycle > since + 2)
        })
        .await;
        staged()
    }

    /// Where a purchase and a preemption race for one Need, the result depends on which ends first. The prediction assumes that
    /// they end together, so the provider finishes them together here.
    async fn rest(&self) -> Facts {
        while self.wait_for_provider().await > 0 {
            self.set_paused(true).await;
            STAGED.iter().for_each(|kind| _ = self.cloud.control().complete_all(*kind));
            self.until("the operations to end", async || self.status().await.operations_in_flight == 0).await;
            self.set_paused(false).await;
        }
        let (mut facts, machines) = (Facts::default(), self.cloud.control().machines());
        for machine in machines.iter().filter(|machine| machine.state() == MachineState::Configured) {
            *facts
                .bound
                .entry([&machine.cluster, &machine.instance_type, &machine.zone].map(String::clone))
                .or_default() += 1;
            facts.cents_per_hour += cents(machine.price_per_hour);
        }
        let request = wire::ListActionsRequest { page_size: 1000, ..Default::default() };
        for action in self.inspect.clone().list_actions(request).await.unwrap().into_inner().actions {
            facts.bought += i64::from((&*action.kind, &*action.outcome) == ("Provision", "success"));
            facts.preempted += i64::from((&*action.kind, &*action.outcome) == ("Preempt", "success"));
        }
        for view in self.needs().await.into_iter().filter(|view| !view.satisfied) {
            let missing = view.residual_deficit.unwrap().resources.remove("cpu").unwrap();
            facts.unmet.insert((view.cluster_id, view.need.unwrap().priority.into()), missing);
        }
        facts
    }

    /// Runs `what-if` for `change`, and applies its prediction to `before`.
    fn predict(&self, before: &Facts, change: &str) -> Facts {
        let file = self.folder.path().join("fleet.json");
        let file = file.to_str().unwrap();
        ctl(0, &[&["export", "--shard", &self.shard.to_string(), file]]);
        let output = run(&["what-if", file, change, "--output=json"]);
        assert!(output.status.success(), "{}", stderr(&output));
        let prediction: Value = serde_json::from_str(&stdout(&output)).unwrap();
        let (rows, mut facts) = (|name: &str| prediction[name].as_array().unwrap().iter(), before.clone());
        let text = |row: &Value, name: &str| row[name].as_str().unwrap().to_owned();
        for row in rows("fleet") {
            *facts
                .bound
                .entry(["cluster", "instanceType", "zone"].map(|name| text(row, name)))
                .or_default() += row["machines"].as_i64().unwrap();
        }
        facts.bound.retain(|_, machines| *machines != 0);
        facts.cents_per_hour = cents(prediction["with"]["dollarsPerHour"].as_f64().unwrap());
        facts.bought += prediction["with"]["bought"].as_i64().unwrap();
        facts.preempted += rows("preempted").map(|row| row["machines"].as_i64().unwrap()).sum::<i64>();
        let key = |row: &Value| (text(row, "cluster"), row["priority"].as_i64().unwrap());
        rows("met").for_each(|row| drop(facts.unmet.remove(&key(row))));
        facts.unmet.extend(rows("unmet").map(|row| (key(row), text(&row["missing"], "cpu"))));
        facts
    }
}

/// Returns the facts before and after.
async fn play(seed: u64) -> (Facts, Facts) {
    let mut chance = Seeded::new(seed);
    let mut live = Live::start(PRIORITIES.map(|priority| vec![row(priority, 4, 4 + chance.below(20))])).await;
    live.apply(async |_| {}).await;
    let before = live.rest().await;
    let (cpu, pods, priority) = (
        [2, 4, 12][usize::try_from(chance.below(3)).unwrap()],
        1 + chance.below(12),
        [10, 1_000_000][usize::from(chance.below(3) > 0)],
    );
    let (manifest, zone) =
        (live.folder.path().join("added.yaml"), ["a", "b"][usize::from(chance.below(2) > 0)]);
    let pod = json!({ "priority": priority, "containers": [{ "name": "c", "resources": { "requests": { "cpu": cpu } } }] });
    std::fs::write(
        &manifest,
        json!({ "kind": "Deployment", "spec": { "replicas": pods, "template": { "spec": pod } } })
            .to_string(),
    )
    .unwrap();
    let change = match seed % 5 {
        0 => format!("--add=west={}", manifest.display()),
        1 => format!("--lose-zone={zone}"),
        2 => "--lose-spot".to_owned(),
        3 => "--price=spot:spot=0.9".to_owned(),
        _ => "--priority=east:100=2000000".to_owned(),
    };
    let predicted = tokio::task::block_in_place(|| live.predict(&before, &change));
    match seed % 5 {
        0 => live.demand[1].push(row(priority, cpu, pods)),
        4 => live.demand[0][0].priority = 2_000_000,
        _ => {}
    }
    live.apply(async |cloud| {
        for machine in cloud.machines() {
            match (seed % 5, machine.instance_type == "spot") {
                (1, _) if machine.zone == zone => assert!(cloud.remove_machine(&machine.id).await.unwrap()),
                (2, true) => assert!(cloud.remove_machine(&machine.id).await.unwrap()),
                (3, true) => {
                    assert!(cloud.edit(&machine.id, |instance| instance.price_per_hour = 0.9).await.unwrap())
                }
                _ => {}
            }
        }
    })
    .await;
    let after = live.rest().await;
    assert_eq!(predicted, after, "seed {seed}, {change}, from {before:?}");
    (before, after)
}

#[tokio::test(flavor = "multi_thread")]
async fn for_twenty_seeded_changes_the_prediction_is_what_a_live_fleet_does() {
    let played: Vec<_> =
        futures::stream::iter(0..20).map(|seed| Box::pin(play(seed))).buffered(7).collect().await;
    assert!(played.iter().any(|(before, after)| after.bought > before.bought), "nothing was bought");
    assert!(played.iter().any(|(before, after)| after.preempted > before.preempted), "nothing was preempted");
    assert!(
        played.iter().any(|(before, after)| after.unmet.len() > before.unmet.len()),
        "nothing was left unmet"
    );
}

#[test]
fn the_example_is_printed_and_bad_changes_name_their_flag() {
    let example = |name: &str| format!("{}/../../examples/what-if/{name}", env!("CARGO_MANIFEST_DIR"));
    let (fleet, add) = (example("fleet.json"), format!("--add=shop={}", example("checkout.yaml")));
    assert_has(
        &stdout(&run(&["what-if", &fleet, &add])),
        &["Dollars an hour", "Bought:     +2 large", "Preempted:  1 from batch"],
    );
    for (change, message) in [
        ("--lose-zone=mars", "what-if --lose-zone mars: there is no zone \"mars\"; use one of: "),
        ("--price=large", "what-if --price large: write TYPE=DOLLARS"),
        ("--priority=shop=5", "write CLUSTER:FROM=TO"),
        ("--add=shop=missing.yaml", "missing.yaml cannot be read"),
    ] {
        let output = run(&["what-if", &fleet, change]);
        assert_eq!(output.status.code(), Some(2), "{change}");
        assert_has(&stderr(&output), &[message]);
    }
}

#[test]
fn the_files_of_a_directory_are_one_manifest_and_an_error_names_its_file() {
    let examples = format!("{}/../../examples/what-if", env!("CARGO_MANIFEST_DIR"));
    let (fleet, checkout) = (format!("{examples}/fleet.json"), format!("{examples}/checkout.yaml"));
    let predict = |path: &str| run(&["what-if", &fleet, "--add", &format!("shop={path}"), "-o", "json"]);
    let folder = tempfile::tempdir().unwrap();
    for (number, document) in std::fs::read_to_string(&checkout).unwrap().split("\n---").enumerate() {
        std::fs::write(folder.path().join(format!("{number}.yaml")), document).unwrap();
    }
    std::fs::write(folder.path().join("README.md"), "a: [").unwrap();
    let expected = stdout(&predict(&checkout));
    assert!(expected.contains("bought"), "{expected}");
    assert_eq!(stdout(&predict(folder.path().to_str().unwrap())), expected);
    std::fs::write(folder.path().join("bad.yml"), "a: [").unwrap();
    assert_has(&stderr(&predict(folder.path().to_str().unwrap())), &["bad.yml, ", "a bracket is not closed"]);
}
