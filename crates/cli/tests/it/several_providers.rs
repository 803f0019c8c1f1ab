//! Adding, renaming and removing providers, on real processes.

use std::net::SocketAddr;
use std::path::PathBuf;

use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::peers::{self, RawOperator};
use crate::process::{Program, eventually, get, metric, run, stderr};

/// Two providers with the same three slots; the second is cheaper. In flags, `ONE` and `TWO` are their addresses.
struct Lab {
    providers: [(Program, SocketAddr); 2],
    runtime: Runtime,
    folder: TempDir,
}

struct Shard {
    program: Program,
    address: SocketAddr,
    metrics: SocketAddr,
}

impl Lab {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let providers = [2, 1].map(|price| {
            let file = folder.path().join(format!("{price}.json"));
            let class = json!([{"name": "m", "count": 3, "instance_type": "small", "zones": ["a"], "resources": {"cpu": "2"}, "price_per_hour": price}]);
            std::fs::write(&file, class.to_string()).unwrap();
            let args = ["provider", "fakecloud", "--addr=127.0.0.1:0", "--metrics-addr=0", "--archetypes", file.to_str().unwrap()];
            let mut program = Program::start(&args, &file.with_extension("log"));
            let address = program.ready("provider");
            (program, address)
        });
        Self { providers, runtime: Runtime::new().unwrap(), folder }
    }

    fn line(&self, flags: &str) -> String {
        let flags = flags
            .replace("ONE", &self.providers[0].1.to_string())
            .replace("TWO", &self.providers[1].1.to_string());
        let folder = self.folder.path().display();
        format!(
            "shard --listen=127.0.0.1:0 --metrics-addr=127.0.0.1:0 --cycle-interval=100ms --reclaim-after=0 \
             --data-dir={folder}/data --audit-log={folder}/audit {flags}"
        )
    }

    fn shard(&self, executable: Option<PathBuf>, flags: &str) -> Shard {
        let executable = executable.unwrap_or(env!("CARGO_BIN_EXE_bigfleet").into());
        let mut program = Program::start_as(
            &executable,
            &Vec::from_iter(self.line(flags).split(' ')),
            &self.folder.path().join("log"),
        );
        Shard { address: program.ready("shard"), metrics: program.ready("shard-metrics"), program }
    }

    #[track_caller]
    fn refuses(&self, flags: &str, message: &str) {
        let output = run(&Vec::from_iter(self.line(flags).split(' ')));
        assert!(
            !output.status.success() && stderr(&output).contains(message),
            "{flags}: {}",
            stderr(&output)
        );
    }

    /// Asks for as many machines as `bound` has, waits until each provider has its number, and lets ten cycles pass.
    fn serve(&self, shard: &Shard, providers: &[&str], bound: [usize; 2]) {
        let needs = vec![peers::need("small", &(2 * (bound[0] + bound[1])).to_string())];
        let mut session = None;
        self.runtime.block_on(async {
            let operator = RawOperator::hello(shard.address, "c", providers).await.unwrap();
            operator.rollup(peers::rollup("c", 1, needs)).await;
            session = Some(operator.spawn());
        });
        let count = |(_, address): &(Program, SocketAddr)| {
            Some(
                self.runtime
                    .block_on(peers::machines(*address))?
                    .iter()
                    .filter(|one| one.cluster == "c")
                    .count(),
            )
        };
        eventually("the machines", || {
            (self.providers.each_ref().map(count) == bound.map(Some)).then_some(())
        });
        let cycles = || metric(shard.metrics, "bigfleet_shard_cycle_duration_seconds_count").unwrap();
        let until = cycles() + 10.0;
        eventually("ten cycles", || (cycles() >= until).then_some(()));
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.folder.path().join(file)).unwrap_or_default()
    }
}

impl Shard {
    fn ctl(&self, code: i32, command: &str) -> String {
        crate::ctl::ctl(code, &[&["--shard", &self.address.to_string()], &Vec::from_iter(command.split(' '))])
    }
}

#[test]
fn after_a_start_without_one_provider_its_last_usage_counts_against_the_limit() {
    let mut lab = Lab::start();
    let policy = lab.folder.path().join("policy.yaml");
    std::fs::write(&policy, "{format: bigfleet.policy/v1, fleet: {limits: {machines: 4}}}").unwrap();
    let flags = format!(
        "--provider-addr=ONE --provider=cloud=TWO --provider-failover-after=1s --policy-file={}",
        policy.display()
    );
    let shard = lab.shard(None, &flags);
    lab.serve(&shard, &["cloud"], [0, 2]);
    shard.program.terminate();
    lab.providers[1].0.kill();

    let shard = lab.shard(None, &flags);
    let _session = lab.runtime.block_on(async {
        let operator = RawOperator::hello(shard.address, "other", &[]).await.unwrap();
        operator.rollup(peers::rollup("other", 1, vec![peers::need("small", "6")])).await;
        operator.spawn()
    });
    let bound = || {
        let machines = lab.runtime.block_on(peers::machines(lab.providers[0].1)).unwrap();
        machines.iter().filter(|one| one.cluster == "other").count()
    };
    eventually("two machines", || (bound() >= 2).then_some(()));
    let cycles = || metric(shard.metrics, "bigfleet_shard_cycle_duration_seconds_count").unwrap();
    let until = cycles() + 10.0;
    eventually("ten cycles", || (cycles() >= until).then_some(()));
    crate::ctl::assert_has(&shard.ctl(0, "needs --unmet --wide"), &["4 machines"]);
    assert_eq!(bound(), 2);
}

#[test]
fn a_commitment_at_the_more_expensive_provider_is_used_first_and_reported() {
    let lab = Lab::start();
    let policy = lab.folder.path().join("policy.yaml");
    let commitments = "[{name: deal, provider: default, covers: {cpu: 8}, dollarsPerHour: 4}]";
    let text =
        format!("{{format: bigfleet.policy/v1, defaults: {{nodeCost: 0.5}}, commitments: {commitments}}}");
    std::fs::write(&policy, text).unwrap();
    let shard = lab
        .shard(None, &format!("--provider-addr=ONE --provider=cloud=TWO --policy-file={}", policy.display()));
    // The first provider has only three slots for the four machines that are covered.
    lab.serve(&shard, &["default", "cloud"], [3, 1]);
    crate::ctl::assert_has(&shard.ctl(0, "policy"), &["deal: cpu 6/8, $1.00 of $4.00 an hour unused"]);
    let lines =
        ["cluster,c,4,4,0,0", "commitment,deal,3,4,0,1", "total,(total),4,5,0,1", "nodeCost,,4,2,0,0"];
    crate::ctl::assert_has(&shard.ctl(0, "cost --by cluster -o csv").replace('"', ""), &lines);
    for (series, value) in [
        ("commitment_used_ratio{commitment=\"deal\"}", 0.75),
        ("cluster_dollars_per_hour{cluster=\"c\"}", 4.0),
        ("idle_dollars_per_hour", 1.0),
    ] {
        eventually(series, || {
            (metric(shard.metrics, &format!("bigfleet_shard_{series}")) == Some(value)).then_some(())
        });
    }
}

#[test]
fn a_missing_or_implausible_price_of_a_commitment_is_in_no_total() {
    let lab = Lab::start();
    let policy = lab.folder.path().join("policy.yaml");
    let commitments = "[{name: typo, covers: {cpu: 200}, dollarsPerHour: 1}, {name: old, covers: {cpu: 2}}]";
    std::fs::write(&policy, format!("{{format: bigfleet.policy/v1, commitments: {commitments}}}")).unwrap();
    let shard = lab.shard(None, &format!("--provider-addr=ONE --policy-file={}", policy.display()));
    lab.serve(&shard, &[], [2, 0]);
    crate::ctl::assert_has(
        &shard.ctl(0, "policy"),
        &["typo: not used", "99.5 %", "old: cpu 2/2, price unknown"],
    );
    let lines = ["commitment,typo,2,1,0,\n", "commitment,old,2,,0,\n", "total,(total),2,4,0,0"];
    crate::ctl::assert_has(&shard.ctl(0, "cost --by cluster -o csv").replace('"', ""), &lines);
}

#[test]
fn the_idle_hosts_of_a_removed_provider_are_reported_until_someone_confirms_that_they_are_gone() {
    const FINDING: &str = "Provider default is no longer configured, and had 2 hosts for $4.00 an hour";
    let (lab, both) = (Lab::start(), "--provider-addr=ONE --provider=cloud=TWO --reclaim-cap-fraction=0");
    let shard = lab.shard(None, both);
    lab.serve(&shard, &["default"], [2, 0]);
    lab.serve(&shard, &["default", "cloud"], [2, 1]);
    lab.serve(&shard, &["cloud"], [0, 1]);
    shard.program.terminate();
    // The other checks of `doctor`, and so its status, do not matter here.
    let findings = |shard: &Shard| {
        lab.serve(shard, &["cloud"], [0, 1]);
        crate::process::stdout(&run(&["ctl", "--shard", &shard.address.to_string(), "doctor"]))
    };
    let without = "--provider=cloud=TWO";
    for (flags, is_reported) in [(without, true), (without, true), (both, false)] {
        let shard = lab.shard(None, flags);
        let found = findings(&shard);
        assert_eq!(found.contains(FINDING), is_reported, "{flags}: {found}");
        shard.program.terminate();
    }

    let shard = lab.shard(None, without);
    crate::ctl::assert_has(&findings(&shard), &[FINDING, "include m-", "forget-provider --name default"]);
    assert!(shard.ctl(1, "forget-provider --name=cloud --yes").contains("no hosts of a removed provider"));
    let preview = run(&["ctl", "--shard", &shard.address.to_string(), "forget-provider", "--name=default"]);
    assert!(!preview.status.success() && stderr(&preview).contains("add --yes"));
    assert!(shard.ctl(0, "forget-provider --name=default --yes").contains("2 hosts for $4.00"));
    assert!(!findings(&shard).contains(FINDING));
    shard.program.terminate();
    assert!(!findings(&lab.shard(None, without)).contains(FINDING));
}

/// `OLDER_BIGFLEET` names a release for the first shard.
#[test]
fn a_shard_with_bound_machines_gains_a_provider_without_an_action_and_loses_it_once_that_is_unused() {
    let (lab, both) = (Lab::start(), ["default", "cloud"]);
    let shard = lab.shard(std::env::var_os("OLDER_BIGFLEET").map(Into::into), "--provider-addr=ONE");
    lab.serve(&shard, &[], [2, 0]);
    assert!(!get(shard.metrics, "/metrics").1.contains("provider_up"));
    shard.program.terminate();
    let audit = lab.read("audit");
    lab.refuses("--provider=renamed=ONE", "missing for default");

    let shard = lab.shard(None, "--provider-addr=ONE --provider=cloud=TWO");
    lab.serve(&shard, &both, [2, 0]);
    assert_eq!(lab.read("audit"), audit);
    lab.serve(&shard, &both, [2, 1]);
    let machines: Value =
        serde_json::from_str(&shard.ctl(0, "machines --provider-name=cloud --cluster=c --output=json"))
            .unwrap();
    assert_eq!(
        [&machines[0]["id"], &machines[0]["provider"], &machines[1]],
        [&json!("cloud.m-0"), &json!("cloud"), &Value::Null]
    );
    assert!(shard.ctl(2, "machines --provider-name=clod").contains("default, cloud"));
    assert!(shard.ctl(0, "status").contains("1 of 3 machines bound, $1.00 an hour"));
    assert!(shard.ctl(0, "cost --by=provider --output=csv").contains(r#""provider","cloud",1,1"#));
    assert_eq!(
        metric(shard.metrics, "bigfleet_shard_provider_dollars_per_hour{provider=\"default\"}"),
        Some(4.0)
    );
    let export = lab.folder.path().join("export.json");
    shard.ctl(0, &format!("export {}", export.display()));
    let prediction = run(&["what-if", export.to_str().unwrap(), "--lose-provider=default"]);
    assert!(
        crate::process::stdout(&prediction).contains("+2 small (on-demand, a) of cloud"),
        "{prediction:?}"
    );
    shard.program.terminate();
    assert!(lab.read("audit").contains(r#""provider":"cloud""#));
    lab.refuses("--provider-addr=ONE", "missing for cloud");
    lab.refuses("--provider-addr=ONE --provider=renamed=TWO", "cannot be removed or renamed");

    let shard = lab.shard(None, "--provider-addr=ONE --provider=cloud=TWO --reclaim-cap-fraction=0");
    lab.serve(&shard, &["cloud"], [0, 1]);
    shard.program.terminate();
    lab.serve(&lab.shard(None, "--provider=cloud=TWO"), &["cloud"], [0, 2]);

    // The machines themselves show a new name that the data directory does not.
    let shard = lab.shard(None, "--provider=renamed=TWO --forget-providers=cloud");
    eventually("the refusal", || {
        shard.ctl(0, "status").contains("keep only an entry named cloud").then_some(())
    });
    assert_eq!(get(shard.metrics, "/readyz").0, 503);
}

#[test]
fn mistakes_in_the_list_of_providers_are_refused_with_a_remedy() {
    let lab = Lab::start();
    for (flags, message) in [
        ("--provider=a=ONE --provider=a=TWO", "this name is given twice"),
        ("--provider=a=ONE,b=ONE", "the same address as provider a"),
        ("--provider-addr=ONE --provider=b=ONE", "remove one of the two entries"),
        (
            &format!("--provider=a=ONE,b=localhost:{}", lab.providers[0].1.port()),
            "the same address as provider a",
        ),
        ("--provider=default=ONE", "give that one as --provider-addr"),
        ("--provider=ONE", "is not NAME=HOST:PORT"),
        ("--provider=a.b=ONE", "is not a provider name"),
        ("--provider=a=ONE --provider-option=b.id=x", "no --provider has this name"),
        ("--provider=a=ONE --provider-option=a.workers=1", "a.workers: is unknown"),
        ("--provider=a=ONE --provider-option=a.execute-concurrency=0", "at least 1"),
        ("--provider=a=ONE --provider-option=a.id=x", "only a certificate can prove an id"),
    ] {
        lab.refuses(flags, message);
    }
}
