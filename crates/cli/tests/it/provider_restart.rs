//! Providers that are stopped or killed in the middle of work, as real processes over a durable store.

use std::fs;
use std::path::PathBuf;

use bigfleet_types::MachineState::{Configured, Configuring, Failed, Idle, Speculative};
use tonic::Code;

use crate::process::{PATIENCE, Program, eventually};
use crate::provider::Client;

/// The back end of `exec`, every hook of `baremetal`, and both commands of `fakecloud`. A machine is a set of files:
/// work waits while `.hold` exists, and a join with `.lost` does not happen.
const SCRIPT: &str = r#"
d=$(dirname "$0"); m=$d/${BIGFLEET_MACHINE_ID:-}
case $BIGFLEET_OPERATION in
describe)
    printf '{"can_delete":true,"resumes":%s,"confirms_ready":%s,"machines":[' "$1" "$1"
    for n in 0 1 2 3; do
        host=null; [ ! -e "$d/seed-$n.host" ] || host='{"reference":"h"}'
        [ $n = 0 ] || printf ,
        printf '{"id":"seed-%s","host":%s,"instance_type":"t","capacity_type":"on-demand"}' $n "$host"
    done
    echo ']}'; exit;;
ready|confirm_ready|ConfirmReady)
    [ -e "$m.joined" ] || { echo "no such node" >&2; exit 1; }
    echo '{}'; exit;;
esac
cat >/dev/null
touch "$m.begun"
while [ -e "$m.hold" ]; do sleep 0.05; done
case $BIGFLEET_OPERATION in
boot|configure|Configure) [ -e "$m.lost" ] || touch "$m.joined";;
create|power_on) touch "$m.host";;
delete|power_off) rm -f "$m.host";;
esac
touch "$m.ended"
echo '{"host":{"reference":"h"}}'
"#;

#[derive(Debug, Clone, Copy)]
enum Backend {
    Fakecloud,
    Exec,
    /// An `exec` program that declares neither `resumes` nor `confirms_ready`.
    PlainExec,
    BareMetal,
}

struct Site {
    folder: tempfile::TempDir,
    args: Vec<String>,
}

impl Site {
    fn new(backend: Backend) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (script, inventory) = (folder.path().join("hook.sh"), folder.path().join("rack.yaml"));
        fs::write(&script, SCRIPT).unwrap();
        let script = script.display();
        let args = match backend {
            Backend::Fakecloud => vec![
                "fakecloud".into(),
                "--seed-count=4".into(),
                format!("--boot-command=sh {script}"),
                format!("--ready-command=sh {script}"),
            ],
            Backend::Exec => vec!["exec".into(), format!("--command=sh {script} true")],
            Backend::PlainExec => vec!["exec".into(), format!("--command=sh {script} false")],
            Backend::BareMetal => {
                let hooks = ["power_on", "boot", "ready", "release", "power_off"]
                    .map(|hook| format!("  {hook}: {{command: [sh, {script}]}}\n"));
                let machines = [0, 1, 2, 3]
                    .map(|n| format!("  - {{id: seed-{n}, instance_type: t, resources: {{cpu: \"1\"}}}}\n"));
                fs::write(&inventory, format!("hooks:\n{}machines:\n{}", hooks.concat(), machines.concat()))
                    .unwrap();
                vec!["baremetal".into(), format!("--inventory={}", inventory.display())]
            }
        };
        Self { folder, args }
    }

    fn start(&self, more: &[&str]) -> (Program, Client) {
        let state = format!("--state={}", self.folder.path().join("state").display());
        let mut args = vec!["provider"];
        args.extend(self.args.iter().map(String::as_str));
        args.extend(["--addr=127.0.0.1:0", "--metrics-addr=0", &state]);
        args.extend(more);
        let mut program = Program::start(&args, &self.folder.path().join("log"));
        let client = Client::connect(program.ready("provider"));
        (program, client)
    }

    fn file(&self, machine: usize, kind: &str) -> PathBuf {
        self.folder.path().join(format!("seed-{machine}.{kind}"))
    }

    /// Leaves `seed-0` Configuring, `seed-1` Draining, `seed-2` Deleting and `seed-3` Creating.
    async fn begin_every_kind(&self, client: &mut Client) {
        for id in ["seed-0", "seed-1", "seed-2"] {
            client.create(id).await.unwrap();
            client.settled(id, Idle).await;
        }
        client.configure("seed-1", "a").await;
        client.settled("seed-1", Configured).await;
        for machine in 0..4 {
            fs::write(self.file(machine, "hold"), "").unwrap();
            // These files exist only if a program has already run for the machine.
            let _ = fs::remove_file(self.file(machine, "begun"));
            let _ = fs::remove_file(self.file(machine, "ended"));
        }
        client.configure("seed-0", "a").await;
        client.drain("seed-1").await;
        client.delete("seed-2").await.unwrap();
        client.create("seed-3").await.unwrap();
        // The fake cloud runs no program for Delete and Create.
        let held = if self.args[0] == "fakecloud" { 2 } else { 4 };
        for machine in 0..held {
            eventually("the work begins", || self.file(machine, "begun").exists().then_some(()));
        }
    }

    fn let_go(&self, machines: impl IntoIterator<Item = usize>) {
        machines.into_iter().for_each(|machine| fs::remove_file(self.file(machine, "hold")).unwrap());
    }

    fn await_end(&self, machine: usize) {
        eventually("the program ends", || self.file(machine, "ended").exists().then_some(()));
    }
}

async fn all_succeeded(client: &mut Client) {
    for (id, state) in [("seed-0", Configured), ("seed-1", Idle), ("seed-2", Speculative), ("seed-3", Idle)] {
        client.settled(id, state).await;
    }
}

fn ask_to_stop(program: &mut Program) {
    program.ask_to_stop();
    eventually("it waits for work", || program.logged().contains("waiting for operations").then_some(()));
}

#[tokio::test]
async fn a_hundred_joins_survive_sigterm_and_sigkill() {
    let site =
        Site { args: vec!["fakecloud".into(), "--seed-machines=100".into()], ..Site::new(Backend::Exec) };
    let ids: Vec<String> = (0..100).map(|n| format!("idle-{n}")).collect();
    let (program, mut client) = site.start(&["--configure-latency=1h"]);
    for id in &ids {
        client.configure(id, "a").await;
    }
    assert!(program.terminate().0.success());
    let (mut program, mut client) = site.start(&["--configure-latency=1h"]);
    assert!(client.list().await.iter().all(|machine| machine.state == i32::from(Configuring.number())));
    program.kill();
    let (_program, mut client) = site.start(&[]);
    for id in &ids {
        assert_eq!(client.settled(id, Configured).await.cluster, "a");
    }
}

#[tokio::test]
async fn a_simulated_host_that_never_received_its_blob_is_failed_in_the_first_answer() {
    let site =
        Site { args: vec!["fakecloud".into(), "--seed-machines=2".into()], ..Site::new(Backend::Exec) };
    let receipts = site.folder.path().join("state/receipts");
    let (mut program, mut client) = site.start(&["--configure-latency=1h"]);
    let lost = receipts.join(client.configure("idle-0", "a").await.operation_id);
    let received = receipts.join(client.configure("idle-1", "a").await.operation_id);
    eventually("both hosts have their blob", || (lost.exists() && received.exists()).then_some(()));
    program.kill();
    fs::remove_file(lost).unwrap();
    let (mut program, mut client) = site.start(&[]);
    assert!(client.get("idle-0").await.last_error.contains("interrupted by a restart"));
    client.settled("idle-1", Configured).await;
    program.kill();
    let _restarted = site.start(&[]);
    eventually("the receipt of an ended join is removed", || (!received.exists()).then_some(()));
}

#[tokio::test]
async fn a_planned_restart_loses_no_work() {
    for backend in [Backend::Fakecloud, Backend::Exec, Backend::BareMetal, Backend::PlainExec] {
        let site = Site::new(backend);
        let (mut program, mut client) = site.start(&[]);
        site.begin_every_kind(&mut client).await;
        ask_to_stop(&mut program);
        assert_eq!(client.create("seed-3").await.unwrap_err().code(), Code::Unavailable, "{backend:?}");
        assert_eq!(client.get("seed-0").await.state, i32::from(Configuring.number()), "reads go on");
        // The provider waits for Drain, Delete and Create only if the back end cannot resume them.
        let waited_for = if matches!(backend, Backend::PlainExec) { 4 } else { 1 };
        site.let_go(0..waited_for);
        drop(client);
        // Wait on a blocking thread, because the runtime must close the client's connection meanwhile.
        assert!(tokio::task::spawn_blocking(move || program.ended(PATIENCE)).await.unwrap().success());
        site.let_go(waited_for..4);
        let (_program, mut client) = site.start(&[]);
        all_succeeded(&mut client).await;
        let log = fs::read(site.folder.path().join("state/machines.log")).unwrap();
        assert!(!String::from_utf8_lossy(&log).contains("secret blob"), "{backend:?}");
    }
}

#[tokio::test]
async fn after_a_crash_the_back_end_says_whether_the_node_joined() {
    for backend in [Backend::Fakecloud, Backend::Exec, Backend::BareMetal] {
        for joins in [true, false] {
            let site = Site::new(backend);
            let (mut program, mut client) = site.start(&[]);
            site.begin_every_kind(&mut client).await;
            program.kill();
            if !joins {
                fs::write(site.file(0, "lost"), "").unwrap();
            }
            site.let_go(0..4);
            site.await_end(0);
            let (_program, mut client) = site.start(&[]);
            if joins {
                all_succeeded(&mut client).await;
            } else {
                let error = client.settled("seed-0", Failed).await.last_error;
                assert!(
                    error.contains("interrupted by a restart") && error.contains("no such node"),
                    "{error}"
                );
            }
        }
    }
}

#[tokio::test]
async fn a_back_end_that_cannot_resume_is_judged_by_its_description() {
    let site = Site::new(Backend::PlainExec);
    let (mut program, mut client) = site.start(&[]);
    site.begin_every_kind(&mut client).await;
    program.kill();
    site.let_go(0..4);
    (0..4).for_each(|machine| site.await_end(machine));
    let (_program, mut client) = site.start(&[]);
    client.settled("seed-2", Speculative).await;
    assert_eq!(client.settled("seed-3", Idle).await.host.unwrap().r#ref, "h");
    // A description has no cluster information, so the Configure and the Drain cannot be confirmed.
    assert!(client.settled("seed-0", Failed).await.last_error.contains("confirms_ready"));
    client.settled("seed-1", Failed).await;
}

#[tokio::test]
async fn a_second_signal_ends_the_wait() {
    let site = Site::new(Backend::PlainExec);
    let (mut program, mut client) = site.start(&[]);
    site.begin_every_kind(&mut client).await;
    ask_to_stop(&mut program);
    drop(client);
    assert!(tokio::task::spawn_blocking(|| program.terminate()).await.unwrap().0.success());
    assert!(!site.file(0, "ended").exists());
}
