//! `bigfleet provider repair` on machines that failed with and without hosts.

use std::fs;
use std::path::Path;

use bigfleet_types::MachineState::{Failed, Idle, Speculative};

use crate::process::{Program, run, stderr, stdout};
use crate::provider::Client;

fn start(folder: &Path, args: &[&str]) -> (Program, Client) {
    let state = format!("--state={}", folder.join("state").display());
    let args = [&["provider"], args, &["--addr=127.0.0.1:0", "--metrics-addr=0", &state]].concat();
    let mut program = Program::start(&args, &folder.join("log"));
    let client = Client::connect(program.ready("provider"));
    (program, client)
}

/// The exit status, the sorted lines of standard output, and standard error.
fn repair(folder: &Path, args: &[&str]) -> (i32, Vec<String>, String) {
    let state = format!("--state={}", folder.join("state").display());
    let output = run(&[&["provider", "repair", &state], args].concat());
    let mut lines: Vec<String> = stdout(&output).lines().map(str::to_owned).collect();
    lines.sort();
    (output.status.code().unwrap(), lines, stderr(&output))
}

/// Every join fails with an escape sequence in its message. The Create of `m-2` fails after it made a host.
const CLOUD: &str = r#"
d=$(dirname "$0"); m=$d/${BIGFLEET_MACHINE_ID:-}
[ "$BIGFLEET_OPERATION" = describe ] || echo "$BIGFLEET_OPERATION ${BIGFLEET_GRACE_SECONDS:-}" >>"$m.log"
case $BIGFLEET_OPERATION in
describe)
    printf '{"can_delete":true,"machines":['
    for n in 0 1 2 3; do
        host=null; [ ! -e "$d/m-$n.host" ] || host="{\"reference\":\"h-$n\"}"
        [ $n = 0 ] || printf ,
        printf '{"id":"m-%s","host":%s,"instance_type":"t","capacity_type":"on-demand","price_per_hour":1.5}' $n "$host"
    done
    echo ']}'; exit;;
create) touch "$m.host"; [ "$BIGFLEET_MACHINE_ID" != m-2 ] || { echo "lost the answer" >&2; exit 1; };;
configure) printf 'bad \033[2J token\n' >&2; exit 1;;
delete) rm "$m.host";;
esac
printf '{"host":{"reference":"h-%s"}}\n' "${BIGFLEET_MACHINE_ID#m-}"
"#;

#[tokio::test]
async fn failed_machines_are_listed_and_their_hosts_released() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    fs::write(folder.join("cloud.sh"), CLOUD).unwrap();
    let command = format!("--command=sh {}", folder.join("cloud.sh").display());
    let (_program, mut client) = start(folder, &["exec", &command]);
    for id in ["m-0", "m-1", "m-2", "m-3"] {
        client.create(id).await.unwrap();
        client.settled(id, if id == "m-2" { Failed } else { Idle }).await;
    }
    for (id, cluster) in [("m-0", "a"), ("m-1", "b")] {
        client.configure(id, cluster).await;
        client.settled(id, Failed).await;
    }
    let hosts = || [0, 1, 2, 3].map(|n| folder.join(format!("m-{n}.host")).exists());

    let (status, lines, summary) = repair(folder, &["--list"]);
    assert_eq!((status, lines.len(), summary.trim()), (0, 4, "3 Failed; 2 with a host, at $3.00 an hour"));
    assert_eq!(lines[1].split_whitespace().take(4).collect::<Vec<_>>(), ["m-0", "h-0", "a", "1.5000"]);
    assert!(lines[1].ends_with("token") && !lines[1].contains('\u{1b}'), "{lines:?}");
    assert_eq!(repair(folder, &["--list", "--cause", "lost the answer"]).1.len(), 2);

    for no_selection in [&["--release"][..], &["--release", "--cause="], &["--release", "--all", "m-0"]] {
        assert_eq!(repair(folder, no_selection).0, 2, "{no_selection:?}");
    }
    let (status, lines, _) = repair(folder, &["--release", "--all", "--dry-run"]);
    assert_eq!((status, lines.len()), (0, 3));
    assert_eq!(lines[0], "m-0 would be Speculative (drain, delete the host)");
    assert_eq!(lines[2], "m-2 would be Speculative (delete the host)", "a host that the kit never saw");
    let (status, _, errors) = repair(folder, &["--release", "m-3"]);
    assert!(status == 1 && errors.contains("m-3: not released: \"m-3\" is Idle"), "{errors}");
    assert_eq!(hosts(), [true; 4]);

    let (status, lines, _) = repair(folder, &["--release", "--cluster=b", "--grace=1.5m"]);
    assert_eq!((status, lines), (0, vec!["m-1 Speculative (drain, delete the host)".to_owned()]));
    assert_eq!(hosts(), [true, false, true, true]);
    let log = fs::read_to_string(folder.join("m-1.log")).unwrap();
    assert_eq!(log, "create \nconfigure \ndrain 90\ndelete \n");

    assert_eq!(repair(folder, &["--release", "--all"]).0, 0);
    assert_eq!(hosts(), [false, false, false, true]);
    let released = client.settled("m-0", Speculative).await;
    assert_eq!((released.host, released.cluster, released.last_error), (None, String::new(), String::new()));
    assert_eq!(repair(folder, &["--list"]).2.trim(), "0 Failed; 0 with a host, at $0.00 an hour");
    client.create("m-0").await.unwrap();
    client.settled("m-0", Idle).await;
}

#[tokio::test]
async fn a_machine_whose_drain_fails_stays_failed_until_the_drain_is_skipped() {
    let folder = tempfile::tempdir().unwrap();
    let (_program, mut client) =
        start(folder.path(), &["fakecloud", "--seed-machines=1", "--boot-command=false"]);
    client.configure("idle-0", "a").await;
    let failed = client.settled("idle-0", Failed).await;
    let (status, _, errors) = repair(folder.path(), &["--release", "--all"]);
    assert!(status == 1 && errors.contains("Drain failed") && errors.contains("--skip-drain"), "{errors}");
    assert_eq!(client.get("idle-0").await, failed);
    assert_eq!(repair(folder.path(), &["--release", "--all", "--skip-drain"]).0, 0);
    client.settled("idle-0", Speculative).await;
}

#[tokio::test]
async fn an_asynchronous_stock_out_fails_creates_of_that_type_without_a_host() {
    let folder = tempfile::tempdir().unwrap();
    let args = ["fakecloud", "--seed-count=4", "--async-stock-out=other,m6i.large"];
    let (_program, mut client) = start(folder.path(), &args);
    for id in ["seed-0", "seed-2"] {
        client.create(id).await.unwrap();
    }
    let failed = client.settled("seed-0", Failed).await;
    assert!(failed.host.is_none() && failed.last_error.contains("insufficient capacity"), "{failed:?}");
    assert_eq!(client.settled("seed-2", Idle).await.instance_type, "c7g.xlarge");
    assert_eq!(repair(folder.path(), &["--cause=insufficient capacity"]).1, ["seed-0 Speculative"]);
    client.settled("seed-0", Speculative).await;
}
