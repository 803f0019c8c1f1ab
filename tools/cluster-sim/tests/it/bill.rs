//! The benchmark of the bill over time.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

#[test]
fn an_hour_is_measured_and_its_causes_add_up_to_the_excess() {
    let flags = ["--load=day", "--pods=30", "--hours=1", "--seeds=1"];
    let output = Command::new(env!("CARGO_BIN_EXE_bill")).args(flags).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let table = String::from_utf8(output.stdout).unwrap();
    let cells = table.lines().last().unwrap().split('|').skip(3).take(6);
    let numbers = Vec::from_iter(cells.map(|cell| cell.trim_matches([' ', '%']).parse::<f64>().unwrap()));
    let (excess, causes) = (100.0 * (numbers[0] - 1.0), numbers[1..].iter().sum::<f64>());
    assert!(excess > 0.0 && (excess - causes).abs() < 0.5, "{table}");
}

#[test]
fn a_commitment_is_measured_shared_and_divided() {
    for sharing in ["shared", "divided"] {
        let flags = ["--clusters=2", "--pods=30", "--hours=1", "--seeds=1", "--commitment", sharing];
        let output = Command::new(env!("CARGO_BIN_EXE_bill")).args(flags).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        assert!(String::from_utf8(output.stdout).unwrap().contains("With the commitment, a cluster pays $"));
    }
}

#[test]
fn a_real_run_gets_the_simulated_nodes_and_is_measured_in_the_same_way() {
    let run = |flags: &[&str]| {
        let output =
            Command::new(env!("CARGO_BIN_EXE_bill")).arg("--load=no-jobs").args(flags).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    let hour: Value = serde_json::from_str(&run(&["--describe"])).unwrap();
    let (nodes, apps) = (hour["nodes"].as_array().unwrap(), hour["load"]["apps"].as_array().unwrap());
    let bound: usize = nodes.iter().map(|node| node[1].as_array().unwrap().len()).sum();
    assert_eq!(bound as u64, apps.iter().map(|app| app["replicas"].as_u64().unwrap()).sum::<u64>());

    // One sample stands for the half hour after the first 15 minutes. One eviction comes before it.
    let end = hour["start"].as_u64().unwrap() + 45 * 60;
    let node =
        |node: &Value| json!({"cluster": 0, "instance_type": node[0], "is_cordoned": false, "pods": node[1]});
    let hosts = Vec::from_iter(nodes.iter().map(|node| &node[0]));
    let record = json!({
        "samples": [{"at": end, "hosts": hosts, "left": [], "nodes": Vec::from_iter(nodes.iter().map(node))}],
        "evictions": [[200, "cheaper"], [end, "underused"], [end, "underused"], [end, "cheaper"]],
        "bindings": [{"at": end, "cluster": 0, "app": 0, "waited": 50}],
    });
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("bill-record.json");
    std::fs::write(&file, record.to_string()).unwrap();
    let row = run(&["--record", file.to_str().unwrap()]);
    assert!(
        row.ends_with("| 6.0 | cheaper 2.0, underused 4.0 | 1 | 50.0 s, 0 s | 50 s | 100.0 % |\n"),
        "{row}"
    );
}
