//! `bigfleet demo` as a process: plain output, the live terminal view, and the scenarios with their claims.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::process::{Child, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{Winsize, tcsetwinsize};
use tempfile::TempDir;

use crate::process::{bigfleet, get, run, stderr};

/// The timeout of any wait in these tests. A scenario has its own timeout.
const PATIENCE: Duration = Duration::from_secs(900);

/// A demo as a child process. Dropping it kills it.
struct Demo {
    child: Child,
    output: Receiver<String>,
    seen: String,
    /// The demo's `TMPDIR`. After a failure the demo leaves its directory there.
    _temporary: TempDir,
}

impl Drop for Demo {
    fn drop(&mut self) {
        // Ignore errors: the child may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Demo {
    /// Starts the demo with its output on pipes.
    fn plain(args: &[&str]) -> Self {
        let temporary = tempfile::tempdir().unwrap();
        let mut child = bigfleet(&[&["demo"], args].concat())
            .env("TMPDIR", temporary.path())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let (tell, output) = channel();
        let (out, err) = (child.stdout.take().unwrap(), child.stderr.take().unwrap());
        forward(out, tell.clone());
        forward(err, tell);
        Self { child, output, seen: String::new(), _temporary: temporary }
    }

    /// Starts the demo in a pseudo-terminal. Also returns the master side, for sending keys.
    fn in_terminal(args: &[&str]) -> (Self, File) {
        let master = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
        grantpt(&master).unwrap();
        unlockpt(&master).unwrap();
        let size = Winsize { ws_row: 40, ws_col: 140, ws_xpixel: 0, ws_ypixel: 0 };
        tcsetwinsize(&master, size).unwrap();
        let name = ptsname(&master, Vec::new()).unwrap();
        let slave = File::options().read(true).write(true).open(name.to_str().unwrap()).unwrap();
        let temporary = tempfile::tempdir().unwrap();
        let child = bigfleet(&[&["demo"], args].concat())
            .env("TMPDIR", temporary.path())
            .env("TERM", "xterm-256color")
            .stdin(Stdio::from(slave.try_clone().unwrap()))
            .stdout(Stdio::from(slave.try_clone().unwrap()))
            .stderr(Stdio::from(slave))
            .spawn()
            .unwrap();
        let keys = File::from(master);
        let mut screen = keys.try_clone().unwrap();
        let (tell, output) = channel();
        std::thread::spawn(move || {
            let (mut bytes, mut unsent) = ([0; 4096], Vec::new());
            // Reading fails once the slave side is closed.
            while let Ok(n @ 1..) = screen.read(&mut bytes) {
                unsent.extend(&bytes[..n]);
                // A read can end inside a character.
                if let Ok(text) = std::str::from_utf8(&unsent) {
                    let _ = tell.send(text.to_owned());
                    unsent.clear();
                }
            }
        });
        (Self { child, output, seen: String::new(), _temporary: temporary }, keys)
    }

    /// Waits until the demo has drawn `text`, ignoring whitespace and escape sequences.
    fn draws(&mut self, text: &str) {
        let wanted: String = text.split_whitespace().collect();
        let deadline = Instant::now() + PATIENCE;
        while !drawn(&self.seen).contains(&wanted) {
            match self.output.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
                Ok(more) => self.seen.push_str(&more),
                Err(why) => panic!("{text:?} was never drawn ({why}), but\n{}", drawn(&self.seen)),
            }
        }
    }

    /// Waits until the demo has printed `text`.
    fn prints(&mut self, text: &str) {
        let deadline = Instant::now() + PATIENCE;
        while !self.seen.contains(text) {
            match self.output.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
                Ok(more) => self.seen.push_str(&more),
                Err(why) => panic!("{text:?} was never printed ({why}), but\n{}", self.seen),
            }
        }
    }

    /// Waits for a line that starts with `beginning`, and returns the rest of it.
    fn line(&mut self, beginning: &str) -> String {
        self.prints(beginning);
        loop {
            let found = self.seen.lines().find_map(|line| line.strip_prefix(beginning));
            if let Some(rest) = found {
                return rest.to_owned();
            }
            let more = self.output.recv_timeout(PATIENCE).unwrap();
            self.seen.push_str(&more);
        }
    }

    fn signal(&self) {
        let id = Pid::from_raw(i32::try_from(self.child.id()).unwrap()).unwrap();
        kill_process(id, Signal::TERM).unwrap();
    }

    /// Waits for the demo to exit, and collects its remaining output.
    fn ends(&mut self) -> ExitStatus {
        let deadline = Instant::now() + PATIENCE;
        loop {
            if let Some(status) = self.child.try_wait().unwrap() {
                while let Ok(more) = self.output.recv_timeout(Duration::from_secs(1)) {
                    self.seen.push_str(&more);
                }
                return status;
            }
            assert!(Instant::now() < deadline, "did not end:\n{}", self.seen);
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

/// The characters that are on the screen after these bytes, row by row, without whitespace. The view redraws only
/// the cells that change.
fn drawn(bytes: &str) -> String {
    let (mut screen, mut row, mut column) = (BTreeMap::new(), 0_u32, 0_u32);
    let mut rest = bytes.chars();
    while let Some(c) = rest.next() {
        if c != '\x1b' {
            screen.insert((row, column), c);
            column += 1;
            continue;
        }
        // `ESC [ parameters letter` is the only kind that is used here. The letter H moves the cursor.
        let parameters: String = rest.clone().skip(1).take_while(|c| !c.is_ascii_alphabetic()).collect();
        if let (Some('H'), Some((y, x))) = (rest.nth(parameters.len() + 1), parameters.split_once(';')) {
            (row, column) = (y.parse().unwrap(), x.parse().unwrap());
        }
    }
    screen.into_values().filter(|c| !c.is_whitespace()).collect()
}

fn forward(from: impl std::io::Read + Send + 'static, to: std::sync::mpsc::Sender<String>) {
    std::thread::spawn(move || {
        for line in BufReader::new(from).lines().map_while(Result::ok) {
            // Sending fails once the test has ended.
            let _ = to.send(format!("{line}\n"));
        }
    });
}

#[test]
fn readme_demo_runs() {
    let mut demo = Demo::plain(&[]);
    for line in [
        "ready provider 127.0.0.1:",
        "ready shard 127.0.0.1:",
        "note: Simulated: the cloud",
        "deployment cluster-a: shop/storefront has 112 replicas",
        "pods cluster-a: 112 of shop/storefront are Pending",
        "action Bootstrap ",
        "pods cluster-a: all 154 run on 22 nodes",
        "pods cluster-b: all 42 run on 6 nodes",
        "pods cluster-c: all 42 run on 6 nodes",
        "is Ready (on-demand)",
        // 6 spot machines at $0.10, and 8 on demand at $0.38.
        "at the peak, 434 pods run on 62 nodes for $3.64 an hour",
        "is cordoned, with ",
        "pod cluster-c: payments/checkout-",
        " evictions, 350 pods run on 50 nodes for $",
    ] {
        demo.prints(line);
    }
    let amount = |text: &str| text.split(' ').next().unwrap().parse::<f64>().unwrap();
    let saving = amount(&demo.line("scenario day: saving: $"));
    // The lines about dollars come from the provider's prices, and the saving from the shard's metrics.
    let now = amount(demo.seen.lines().rev().find_map(|line| line.strip_prefix("dollars: $")).unwrap());
    assert!(saving > 1.5 && (3.64 - now - saving).abs() < 0.005, "{}", demo.seen);
    demo.signal();
    assert_eq!(demo.ends().code(), Some(0), "{}", demo.seen);
    let (opening, _) = demo.seen.split_once("shop/storefront has 196 replicas").unwrap();
    assert!(!opening.contains("dollars:"), "owned machines cost nothing:\n{opening}");
}

#[test]
fn keep_prints_commands_to_inspect_the_demo() {
    let mut demo = Demo::plain(&["--keep"]);
    let metrics = demo.line("ready shard-metrics ");
    let (shard, provider) = (demo.line("ready shard "), demo.line("ready provider "));
    demo.prints(&format!("try: curl http://{metrics}/metrics"));
    demo.prints(&format!("try: bigfleet ctl watch --shard {shard} --provider {provider}"));
    demo.prints("pods cluster-a: all 154 run");
    let (status, page) = get(metrics.parse().unwrap(), "/metrics");
    assert!(status == 200 && page.contains("bigfleet_shard_actions"), "{page}");
    let machines = run(&["ctl", "machines", "--provider", &provider, "--no-headers"]);
    let table = String::from_utf8(machines.stdout.clone()).unwrap();
    assert_eq!(table.lines().count(), 120, "{table}{}", stderr(&machines));
    demo.signal();
    assert_eq!(demo.ends().code(), Some(0), "{}", demo.seen);
}

/// Runs a scenario to its end. It must pass, and its output must contain each of `told`.
fn holds(scenario: &str, told: &[&str]) {
    let mut demo = Demo::plain(&["--scenario", scenario, "--exit", "--scenario-timeout=10m"]);
    let status = demo.ends();
    assert_eq!(status.code(), Some(0), "{}", demo.seen);
    for line in told {
        assert!(demo.seen.contains(line), "{line:?} is not in\n{}", demo.seen);
    }
}

#[test]
fn saturate_buys_and_accounts_for_every_dollar() {
    // 12 spot machines at $0.10, 12 at $0.12, 6 on demand at $0.38.
    let told = [
        "claim holds  on-demand machines are bought: 6",
        "the provider's List $4.92",
        "scenario saturate holds: 6 claims",
    ];
    holds("saturate", &told);
}

#[test]
fn move_takes_machines_from_one_cluster_to_another_and_shows_the_shortened_timers() {
    let told = [
        "shortened: cycle 2s (10s), reclaim 3s (60s), cap 25% (5%), idle hold 3s (600s)",
        "dashboard: http://127.0.0.1:",
        "claim holds  no Create reaches the provider: 0 calls",
        "scenario move holds: 6 claims",
    ];
    holds("move", &told);
}

#[test]
fn critical_takes_machines_from_batch_when_nothing_can_be_bought() {
    let told = [
        "bought 2 on-demand; spot $0.10, on demand $0.38",
        ": pods of a higher priority are Pending (success)",
        "action Preempt ",
        "42 evicted, 42 wait; others undisturbed: true",
        "scenario critical holds: 6 claims",
    ];
    holds("critical", &told);
}

#[test]
fn rebalance_lends_machines_to_another_shard_while_the_leader_is_killed() {
    let told = ["shortened timers: ", "unmet cluster-b", "is killed", "scenario rebalance holds: 6 claims"];
    holds("rebalance", &told);
}

#[test]
fn a_claim_that_fails_is_a_failure() {
    // Nothing is offered as spot, so none can be bought.
    let sizes = ["--aws-spot=0", "--gcp-spot=0", "--onprem=30"];
    let mut demo =
        Demo::plain(&[&["--scenario=saturate", "--exit", "--scenario-timeout=10m"][..], &sizes].concat());
    assert_eq!(demo.ends().code(), Some(1), "{}", demo.seen);
    assert!(
        demo.seen.contains("bigfleet: scenario saturate: FAILS  spot machines are bought: 0"),
        "{}",
        demo.seen
    );
}

#[test]
fn a_scenario_that_times_out_is_a_failure() {
    // 34 machines' worth of demand, and room for ten.
    let sizes =
        ["--onprem=10", "--aws-reserved=0", "--aws-od=0", "--gcp-od=0", "--aws-spot=0", "--gcp-spot=0"];
    let mut demo =
        Demo::plain(&[&["--scenario=move", "--exit", "--scenario-timeout=4s"][..], &sizes].concat());
    assert_eq!(demo.ends().code(), Some(1), "{}", demo.seen);
    for text in ["not within 4 s (--scenario-timeout)", "unmet cluster-", "the logs and state are kept in "] {
        assert!(demo.seen.contains(text), "{text:?} is not in\n{}", demo.seen);
    }
    assert!(std::path::Path::new(&demo.line("the logs and state are kept in ")).join("demo.log").exists());
}

#[test]
fn unsupported_demo_flags_are_refused() {
    for (args, text) in [
        (["--scenario=move", "--dashboard-addr=:0"], "use --dashboard-listen"),
        (["--scenario=move", "--tls-cert=x"], "the demo runs in plaintext"),
    ] {
        let output = run(&[&["demo"][..], &args].concat());
        assert_eq!(output.status.code(), Some(2), "{args:?}");
        assert!(stderr(&output).contains(text), "{args:?}: {}", stderr(&output));
    }
}

#[test]
fn a_demo_refuses_the_data_directory_of_an_earlier_one() {
    let folder = tempfile::tempdir().unwrap();
    let flag = format!("--data-dir={}", folder.path().display());
    let mut demo = Demo::plain(&[&flag]);
    demo.prints("first node after ");
    demo.signal();
    assert_eq!(demo.ends().code(), Some(0), "{}", demo.seen);
    for name in ["demo.log", "audit.jsonl", "provider", "shard"] {
        assert!(folder.path().join(name).exists(), "{name} was not kept");
    }
    let again = run(&["demo", &flag]);
    assert_eq!(again.status.code(), Some(2));
    assert!(stderr(&again).contains("state of an earlier demo"), "{}", stderr(&again));
}

#[test]
fn a_terminal_shows_it_live_obeys_keys_and_is_restored() {
    let (mut demo, mut keys) = Demo::in_terminal(&[]);
    for text in ["BigFleet demo", "payments/checkout", "What is simulated", "first node after"] {
        demo.draws(text);
    }
    keys.write_all(b"+").unwrap();
    demo.draws("analytics/reports in cluster-a is scaled to 49 pods");
    // `k` needs a node in this cluster, and the first node may be in another one.
    demo.draws("analytics/reports 100 49/49");
    for (key, answer) in [
        ("p", "PAUSED"),
        ("p", "resumed"),
        ("b", "PROVIDER BROKEN"),
        ("b", "answers again"),
        ("k", "is taken away"),
        ("?", "Keys and addresses"),
    ] {
        keys.write_all(key.as_bytes()).unwrap();
        demo.draws(answer);
    }
    keys.write_all(b"q").unwrap();
    assert_eq!(demo.ends().code(), Some(0), "{}", demo.seen);
    assert!(demo.seen.contains("\x1b[?1049l"), "the terminal was left as it was drawn upon");
}

#[test]
fn a_signal_restores_the_terminal() {
    let (mut demo, _keys) = Demo::in_terminal(&[]);
    demo.draws("BigFleet demo");
    demo.signal();
    assert_eq!(demo.ends().code(), Some(0), "{}", demo.seen);
    assert!(demo.seen.contains("\x1b[?1049l"), "the terminal was left as it was drawn upon");
}

#[test]
fn burst_fills_the_racks_survives_a_cloud_and_releases_the_clouds_first() {
    holds("burst", &["racks 48, gcp 4, aws 4", "scenario burst holds: 5 claims"]);
}

#[test]
fn commitment_is_shared_by_two_clusters_before_spot_is_bought() {
    holds("commitment", &["cluster-c has 2 on-demand and 2 spot", "scenario commitment holds: 2 claims"]);
}
