//! `kubectl bigfleet` with a real shard, and a script in the place of kubectl.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use base64::Engine as _;
use bigfleet_proto::v1alpha1::ClusterCapacityNeeds;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::ctl::{assert_has, start_shard};
use crate::peers::{RawOperator, idle, rollup, serve_fixed};
use crate::process::{Program, eventually, finish, run, stderr, stdout};

/// Answers from the files beside it. Its "forwarded" port is the shard's own.
const KUBECTL: &str = r#"#!/bin/sh
cd "$(dirname "$0")"
echo "$*" >>calls
case "$1" in
get) cat "$2.json" 2>/dev/null || { echo "Error from server (Forbidden): $2 is forbidden" >&2; exit 1; } ;;
config) printf staging ;;
port-forward) echo $$ >pid; echo "Forwarding from $(cat address) -> 7780"; exec sleep 120 ;;
esac
"#;

struct Cluster(TempDir);

fn service(name: &str, pod: &str, address: &str) -> Value {
    json!({
        "metadata": {"namespace": "fleet", "name": name},
        "spec": {"clusterIP": address, "selector": {"pod": pod}, "ports": [{"name": "grpc", "port": 7780}]},
    })
}

impl Cluster {
    fn new() -> Self {
        let cluster = Self(tempfile::tempdir().unwrap());
        let script = cluster.path().join("kubectl");
        std::fs::write(&script, KUBECTL).unwrap();
        std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).unwrap();
        std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_bigfleet"), cluster.path().join("kubectl-bigfleet"))
            .unwrap();
        let services =
            [("shard", "0", "10.0.0.1"), ("shard-0", "0", "10.0.0.2"), ("shard-headless", "", "None")];
        cluster.list("services", &services.map(|(name, pod, address)| service(name, pod, address)));
        cluster
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path().join(name)).unwrap()
    }

    fn list(&self, resource: &str, items: &[Value]) {
        std::fs::write(self.path().join(format!("{resource}.json")), json!({"items": items}).to_string())
            .unwrap();
    }

    fn start_shard(&self, provider: &str, flags: &[&str]) -> (Program, std::net::SocketAddr) {
        let (program, address) = start_shard(self.path(), provider, flags);
        std::fs::write(self.path().join("address"), address.to_string()).unwrap();
        (program, address)
    }

    fn plugin(&self, args: &[&str]) -> Command {
        let mut command = Command::new(self.path().join("kubectl-bigfleet"));
        command.args(args).env_clear().env("PATH", format!("{}:/usr/bin:/bin", self.path().display()));
        command
    }

    /// Returns all that the plugin printed.
    #[track_caller]
    fn run(&self, status: i32, args: &[&str]) -> String {
        let output = finish(self.plugin(args));
        let printed = stdout(&output) + &stderr(&output);
        assert_eq!(output.status.code(), Some(status), "{args:?}: {printed}");
        printed
    }

    fn wait_for_port_forward_to_end(&self) {
        let status = format!("/proc/{}/status", self.read("pid").trim());
        eventually("the end of kubectl port-forward", || {
            std::fs::read_to_string(&status).ok().is_none_or(|status| status.contains("zombie")).then_some(())
        });
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plugin_finds_the_shard_and_prefers_the_namespace_of_the_context() {
    let (cluster, (provider, _serving)) = (Cluster::new(), serve_fixed(vec![idle("m-1", "small")]).await);
    let (_shard, address) = cluster.start_shard(&provider.to_string(), &[]);
    cluster.list("secrets", &[]);
    let operator = RawOperator::connect(address, "prod").await;
    let workload_report = Some(crate::ctl_names::workloads("m-1"));
    operator.rollup(ClusterCapacityNeeds { workload_report, ..rollup("prod", 1, Vec::new()) }).await;
    eventually("the workloads", || {
        cluster.run(0, &["workloads"]).contains("`kubectl bigfleet explain NAME`").then_some(())
    });
    assert_has(&cluster.run(0, &["explain", "deploy/web", "--context", "east"]), &["Deployment staging/web"]);
    assert_has(
        &cluster.read("calls"),
        &["port-forward service/shard :7780 --namespace=fleet --address=127.0.0.1 --context=east"],
    );
    cluster.wait_for_port_forward_to_end();
    assert_has(&cluster.run(0, &["explain", "db", "-ojson"]), &["\"namespace\": \"payments\""]);
    assert_has(&cluster.run(0, &["explain", "--help"]), &["Usage: kubectl bigfleet explain"]);

    std::fs::remove_file(cluster.path().join("pid")).unwrap();
    let mut follow = cluster.plugin(&["actions", "--follow"]).spawn().unwrap();
    eventually("kubectl", || {
        std::fs::read_to_string(cluster.path().join("pid")).ok().filter(|pid| !pid.is_empty())
    });
    rustix::process::kill_process(rustix::process::Pid::from_child(&follow), rustix::process::Signal::TERM)
        .unwrap();
    assert_eq!(follow.wait().unwrap().code(), Some(143));
    cluster.wait_for_port_forward_to_end();

    cluster.list("services", &[service("shard-0", "0", "10.0.0.1"), service("shard-1", "1", "10.0.0.2")]);
    assert_has(&cluster.run(1, &["status"]), &["--shard-service: fleet/shard-0, fleet/shard-1"]);
    cluster.list("services", &[]);
    assert_has(&cluster.run(1, &["status"]), &["no shard was found", "--context"]);
    let mut direct = cluster.plugin(&["status"]);
    direct.env("PATH", "/nonexistent").env("BIGFLEET_SHARD", address.to_string());
    assert_has(&stdout(&finish(direct)), &["1 connected"]);
    let mut without = cluster.plugin(&["status"]);
    without.env("PATH", "/nonexistent");
    assert_has(&stderr(&finish(without)), &["cannot run kubectl", "--shard"]);
}

#[test]
fn the_plugin_takes_its_certificate_from_the_secret() {
    let (cluster, (provider, _socket)) = (Cluster::new(), crate::ctl::refusing());
    let certs = cluster.path().join("certs").display().to_string();
    assert!(run(&["certs", "--dir", &certs, "shard/shard-0", "readonly"]).status.success());
    let files = [("cert", "tls.crt"), ("key", "tls.key"), ("ca", "ca.crt")];
    let flags = files.map(|(flag, file)| format!("--tls-{flag}={certs}/shard-0/{file}"));
    let (_shard, _) = cluster.start_shard(&provider, &flags.each_ref().map(String::as_str));
    assert_has(
        &cluster.run(1, &["status"]),
        &["fleet/shard (through kubectl port-forward)", "secrets is forbidden"],
    );

    let encoded =
        |file: &str| base64::engine::general_purpose::STANDARD.encode(cluster.read(&format!("certs/{file}")));
    let secret = |key: &str| {
        let data = json!({"tls.crt": encoded("readonly/tls.crt"), "tls.key": encoded(key), "ca.crt": encoded("ca.crt")});
        cluster
            .list("secrets", &[json!({"metadata": {"namespace": "fleet", "name": "reader"}, "data": data})]);
    };
    secret("readonly/tls.key");
    assert_has(&cluster.run(0, &["status"]), &["shard-0"]);
    secret("shard-0/tls.key");
    assert_has(&cluster.run(1, &["status"]), &["(tls.key of Secret fleet/reader)", "does not belong"]);

    // A viewer may get the Secret that the Service names, and list none.
    secret("readonly/tls.key");
    let listed: Value = serde_json::from_str(&cluster.read("secrets.json")).unwrap();
    std::fs::remove_file(cluster.path().join("secrets.json")).unwrap();
    let mut naming = service("shard", "0", "10.0.0.1");
    naming["metadata"]["annotations"] = json!({"bigfleet.lucy.sh/readonly-secret": "reader"});
    cluster.list("services", &[naming]);
    assert_has(&cluster.run(1, &["status"]), &["reading Secret fleet/reader", "Role bigfleet-viewer"]);
    std::fs::create_dir(cluster.path().join("secret")).unwrap();
    std::fs::write(cluster.path().join("secret/reader.json"), listed["items"][0].to_string()).unwrap();
    assert_has(&cluster.run(0, &["status"]), &["shard-0"]);
}

#[test]
fn both_programs_have_the_everyday_commands_with_grouped_help_and_completion() {
    let cluster = Cluster::new();
    for help in [cluster.run(0, &["--help"]), stdout(&run(&["--help"]))] {
        assert_has(
            &help,
            &["Everyday commands:\n  doctor", "explain", "Setup commands:\n  savings", "migrate"],
        );
    }
    assert_eq!(cluster.run(0, &["version"]), stdout(&run(&["version"])));
    assert_has(&stdout(&run(&["nodes", "--help"])), &["--selector", "--context"]);

    let completer = cluster.path().join("kubectl_complete-bigfleet");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_bigfleet"), &completer).unwrap();
    let complete = |words: &[&str]| {
        let mut command = Command::new(&completer);
        command.args(words);
        stdout(&finish(command))
    };
    assert_eq!(complete(&["migrate", "take"]), "take-over\n:4\n");
    assert_eq!(complete(&["nodes", "--sel"]), "--selector\n:4\n");
}
