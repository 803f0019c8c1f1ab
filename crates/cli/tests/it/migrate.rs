//! `bigfleet migrate karpenter` on files and on an API server.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;

use serde_json::{Value, json};

use crate::ctl::assert_has;
use crate::process::{bigfleet, finish, run, stderr, stdout};

const DATA: &str = "\
apiVersion: karpenter.sh/v1beta1
kind: NodePool
metadata: {name: data}
spec:
  template:
    metadata: {labels: {team: data, legacy: 'no', rack: '010'}}
    spec:
      nodeClassRef: {name: fast-disks}
      kubelet: {maxPods: 20}
      requirements: [{key: karpenter.k8s.aws/instance-cpu, operator: In, values: [4, 8]}]
      taints: [{key: team, value: data, effect: NoSchedule}]
  limits: {cpu: 100}
  disruption: {consolidationPolicy: WhenUnderutilized, expireAfter: 24h}
";

fn objects(text: &str) -> Vec<Value> {
    bigfleet_input::manifests(text, bigfleet_input::Limits::MANIFEST).unwrap()
}

#[test]
fn pools_go_to_standard_output_and_the_report_to_standard_error() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("data.yaml");
    std::fs::write(&path, DATA).unwrap();
    std::fs::write(folder.path().join("README.md"), "[not a manifest").unwrap();
    let output = run(&["migrate", "karpenter", "-f", folder.path().to_str().unwrap()]);
    assert!(output.status.success(), "{}", stderr(&output));
    let template = &objects(&stdout(&output))[0]["spec"]["template"];
    assert_eq!(template["metadata"]["labels"], json!({ "team": "data", "legacy": "no", "rack": "010" }));
    assert_eq!(template["spec"]["requirements"][0]["values"], json!(["4", "8"]));
    assert_has(&stderr(&output), &["NodePool data", "kubelet is dropped", "fast-disks", "1 with losses"]);
    let mut piped = bigfleet(&["migrate", "karpenter", "-f", "-"]);
    piped.stdin(std::fs::File::open(&path).unwrap());
    assert_eq!(stdout(&finish(piped)), stdout(&output));
}

#[test]
fn a_bad_file_fails_the_command_but_the_valid_pools_are_printed() {
    let folder = tempfile::tempdir().unwrap();
    let migrate = || run(&["migrate", "karpenter", "-f", folder.path().to_str().unwrap()]);
    assert_eq!(migrate().status.code(), Some(2));
    assert_has(&stderr(&migrate()), &["has no NodePool"]);
    let other = DATA.replace("{name: data}", "{name: other}").replace("[4, 8]", "['${CPUS}']");
    for (name, text) in [("a.yaml", "a: ["), ("b.yml", &other), ("c.yaml", DATA)] {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    let output = migrate();
    assert_eq!((output.status.code(), objects(&stdout(&output)).len()), (Some(2), 1));
    assert_has(
        &stderr(&output),
        &["a.yaml: ", "b.yml: NodePool other: spec.template.spec.requirements[0].values[0]"],
    );
}

#[test]
fn a_cluster_is_only_read_in_the_version_that_it_serves() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let server = format!("http://{}", listener.local_addr().unwrap());
    let list = |kind: &str, items: Value| (200, json!({ "kind": kind, "metadata": {}, "items": items }));
    let answer = move |request: &str| match request.split(['?', ' ']).take(2).collect::<Vec<_>>()[..] {
        ["GET", "/apis"] => {
            let versions = json!([{ "groupVersion": "karpenter.sh/v1beta1", "version": "v1beta1" }]);
            (200, json!({ "groups": [{ "name": "karpenter.sh", "versions": versions }] }))
        }
        ["GET", "/apis/karpenter.sh/v1beta1/nodepools"] => list("NodePoolList", objects(DATA).into()),
        ["GET", "/api/v1/pods"] => list(
            "PodList",
            json!([{ "metadata": { "name": "web" }, "spec": { "containers": [{ "name": "c" }] } }]),
        ),
        _ => {
            (403, json!({ "kind": "Status", "status": "Failure", "code": 403, "message": "it is forbidden" }))
        }
    };
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map(Result::unwrap);
            let (code, body) = answer(&Vec::from_iter(lines.take_while(|line| !line.is_empty()))[0]);
            write!(stream, "HTTP/1.1 {code} X\r\nconnection: close\r\n\r\n{body}").unwrap();
        }
    });
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("kubeconfig");
    let config = json!({
        "clusters": [{ "name": "c", "cluster": { "server": server } }],
        "contexts": [{ "name": "c", "context": { "cluster": "c" } }],
    });
    std::fs::write(&path, config.to_string()).unwrap();
    let output = run(&["migrate", "karpenter", "--kubeconfig", path.to_str().unwrap(), "--context", "c"]);
    assert!(output.status.success(), "{}", stderr(&output));
    assert_eq!(objects(&stdout(&output))[0]["kind"], "CapacityPool");
    assert_has(
        &stderr(&output),
        &["Pod default/web", "data: its taint team=data:NoSchedule", "cannot list nodes"],
    );
}

const WEB: &str = "\
apiVersion: karpenter.sh/v1
kind: NodePool
metadata: {name: web}
spec:
  template: {spec: {nodeClassRef: {group: karpenter.k8s.aws, kind: EC2NodeClass, name: default}, requirements: []}}
  limits: {cpu: 100}
  disruption: {consolidateAfter: 1m, budgets: [{nodes: 20%}]}
";

fn manifests(command: &str, input: &str) -> std::process::Output {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), input).unwrap();
    let id = if command == "take-over" { &["--cluster-id=prod"][..] } else { &[] };
    run(&[&["migrate", command, "web", "--manifests", "-f", file.path().to_str().unwrap()], id].concat())
}

#[test]
fn the_manifests_of_a_takeover_can_be_repeated_and_those_of_a_hand_back_restore_the_node_pool() {
    let taken = stdout(&manifests("take-over", WEB));
    let [pool] = &objects(&taken)[..] else { panic!("{taken}") };
    assert!(!taken.contains("prod"), "one manifest must serve all clusters");
    assert_eq!(pool["spec"]["limits"]["cpu"], 100);
    let budget = json!({"nodes": "0", "reasons": ["Empty", "Drifted", "Underutilized"]});
    assert_eq!(pool["spec"]["disruption"]["budgets"], json!([{"nodes": "20%"}, budget]));
    assert_has(&stderr(&manifests("take-over", WEB)), &["begins to consolidate"]);
    assert_eq!(stdout(&manifests("take-over", &taken)), taken);
    assert_eq!(objects(&stdout(&manifests("give-back", &taken))), objects(WEB));
}

#[test]
fn a_parked_pool_moves_to_the_gate_with_the_limit_of_its_capacity_pool() {
    let annotations = r#"{bigfleet.lucy.sh/cluster-id: prod, bigfleet.lucy.sh/parked-from: '{"cpu":100,"budgets":[{"nodes":"20%"}]}'}"#;
    let parked = WEB
        .replace("cpu: 100", "cpu: '0'")
        .replace("20%", "'0'")
        .replace("web}", &format!("web, annotations: {annotations}}}"));
    let own = "{apiVersion: bigfleet.lucy.sh/v1alpha1, kind: CapacityPool, metadata: {name: web}, spec: {limits: {cpu: 800}}}";
    let moved = stdout(&manifests("take-over", &format!("{parked}---\n{own}")));
    assert_eq!(moved, stdout(&manifests("take-over", &WEB.replace("cpu: 100", "cpu: 800"))));
    assert_eq!(objects(&stdout(&manifests("give-back", &parked))), objects(WEB));
}

#[test]
fn a_static_node_pool_is_not_taken_over() {
    let output = manifests("take-over", &WEB.replace("limits: {cpu: 100}", "replicas: 3"));
    assert!(!output.status.success() && stdout(&output).is_empty());
    assert_has(&stderr(&output), &["NodePool web has replicas"]);
}
