//! `bigfleet savings` on files, and on an API server that pages its lists and refuses some.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;

use serde_json::{Value, json};

use crate::ctl::assert_has;
use crate::process::{bigfleet, finish, run, stderr, stdout};

fn example(name: &str) -> String {
    format!("{}/../../examples/savings/{name}", env!("CARGO_MANIFEST_DIR"))
}

#[test]
fn the_example_is_printed_from_a_file_or_standard_input() {
    let (cluster, prices) = (example("cluster.yaml"), example("prices.csv"));
    let table = stdout(&run(&["savings", &cluster, "--prices", &prices]));
    let manual = include_str!("../../../../docs/savings.md");
    let figures = table.split_once("Assumed:").unwrap().0;
    assert!(figures.contains("Dollars a month") && manual.contains(figures), "{table}");
    let mut piped = bigfleet(&["savings", "-", "--prices", &prices]);
    piped.stdin(std::fs::File::open(&cluster).unwrap());
    assert_eq!(stdout(&finish(piped)), table);
}

#[test]
fn a_fleet_has_a_row_for_each_cluster_as_a_table_and_as_csv() {
    let (cluster, prices) = (example("cluster.yaml"), example("prices.csv"));
    let (east, west) = (format!("east={cluster}"), format!("+west={cluster}"));
    let print = |format| {
        stdout(&run(&["savings", "--cluster", &east, "--cluster", &west, "--prices", &prices, "-o", format]))
    };
    let (table, csv) = (print("table"), print("csv"));
    assert!(table.lines().count() < 20, "{table}");
    assert_has(&table, &["\neast ", "\n+west ", "from tighter packing", "Evictions:"]);
    // A spreadsheet would take the name for a formula.
    assert_has(&csv, &["\"east\",5,3,", "\"'+west\",5,3,"]);
}

#[test]
fn bad_files_are_refused_with_their_name_and_line() {
    let folder = tempfile::tempdir().unwrap();
    let (bad, huge) = (folder.path().join("bad.yaml"), folder.path().join("huge.yaml"));
    let cluster = std::fs::read_to_string(example("cluster.yaml")).unwrap();
    std::fs::write(&bad, cluster.replacen("1930m", "two", 1).replacen("control-1", "\"a\\e[2J\"", 1))
        .unwrap();
    std::fs::File::create(&huge).unwrap().set_len(3 << 30).unwrap();
    let (bad, huge, prices) = (bad.to_str().unwrap(), huge.to_str().unwrap(), &*example("prices.csv"));
    for (objects, prices, expected) in [
        (bad, prices, &["bad.yaml: $.items[0].status.allocatable.cpu: \"two\"", "(line 9,"][..]),
        (huge, prices, &["huge.yaml", "limit of 512 MiB"]),
        (bad, huge, &["huge.yaml", "limit of 1024 MiB"]),
    ] {
        let output = run(&["savings", objects, "--prices", prices]);
        assert_eq!(output.status.code(), Some(2));
        assert_has(&stderr(&output), expected);
        assert!(!stderr(&output).contains('\u{1b}'));
    }
}

/// Serves the example's objects, three to a page, and forbids all kinds but `allowed`. Returns its address.
fn api_server(allowed: &'static [(&str, &str)]) -> String {
    let text = std::fs::read_to_string(example("cluster.yaml")).unwrap();
    let list = bigfleet_input::manifests(&text, bigfleet_input::Limits::MANIFEST).unwrap().remove(0);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let answer = move |target: &str| {
        let Some((_, kind)) =
            allowed.iter().find(|(path, _)| target.starts_with(&format!("/api/v1/{path}?")))
        else {
            return (
                403,
                json!({ "kind": "Status", "status": "Failure", "code": 403, "message": "it is forbidden" }),
            );
        };
        let first = target
            .split(['?', '&'])
            .find_map(|part| part.strip_prefix("continue=")?.parse().ok())
            .unwrap_or(0);
        let all =
            Vec::from_iter(list["items"].as_array().unwrap().iter().filter(|item| item["kind"] == *kind));
        let bare = |item: &&Value| json!({ "metadata": item["metadata"], "spec": item["spec"], "status": item["status"] });
        let (items, next) = (Vec::from_iter(all.iter().skip(first).take(3).map(bare)), first + 3);
        let metadata = json!({ "continue": (next < all.len()).then(|| next.to_string()) });
        (200, json!({ "kind": format!("{kind}List"), "metadata": metadata, "items": items }))
    };
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let head = Vec::from_iter(
                BufReader::new(&stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty()),
            );
            let (code, body) = answer(head[0].split(' ').nth(1).unwrap());
            write!(stream, "HTTP/1.1 {code} X\r\nconnection: close\r\n\r\n{body}").unwrap();
        }
    });
    address
}

#[test]
fn a_cluster_is_read_page_by_page_without_the_optional_rights() {
    let (folder, prices) = (tempfile::tempdir().unwrap(), example("prices.csv"));
    let servers = [
        ("enough", api_server(&[("nodes", "Node"), ("pods", "Pod")])),
        ("other", api_server(&[("nodes", "Node"), ("pods", "Pod")])),
        ("no-pods", api_server(&[("nodes", "Node")])),
    ];
    let clusters =
        servers.each_ref().map(|(name, server)| json!({ "name": name, "cluster": { "server": server } }));
    let contexts =
        servers.each_ref().map(|(name, _)| json!({ "name": name, "context": { "cluster": name } }));
    let path = folder.path().join("kubeconfig");
    std::fs::write(
        &path,
        json!({ "current-context": "no-pods", "clusters": clusters, "contexts": contexts }).to_string(),
    )
    .unwrap();
    let common = ["savings", "--prices", &prices, "-o", "json"];
    let live = |more: &[&str]| run(&[&common, &["--kubeconfig", path.to_str().unwrap()][..], more].concat());

    let output = live(&["--context", "enough"]);
    assert!(output.status.success(), "{}", stderr(&output));
    let report: Value = serde_json::from_str(&stdout(&output)).unwrap();
    let saved: Value =
        serde_json::from_str(&stdout(&run(&[&common[..], &[&example("cluster.yaml")]].concat()))).unwrap();
    assert_eq!((&report["changes"], &report["pods"]), (&saved["changes"], &json!(7)));
    assert_has(&report["assumptions"].to_string(), &["You may not list persistentvolumes"]);
    let fleet: Value =
        serde_json::from_str(&stdout(&live(&["--context", "enough", "--context", "other"]))).unwrap();
    assert_eq!((&fleet["clusters"]["other"], &fleet["today"]["nodes"]), (&report, &json!(10)));
    assert_has(&stderr(&live(&[])), &["cannot list pods", "pods in all namespaces"]);
    assert_has(&stderr(&live(&["--context", "typo"])), &["typo"]);
}

#[test]
fn saved_clusters_get_one_report_with_their_shared_commitments() {
    let [east, west] = ["east", "west"].map(|name| format!("--cluster={name}={}", example("cluster.yaml")));
    let (prices, policy) = (example("prices.csv"), example("policy.yaml"));
    let output = run(&["savings", &east, &west, "--prices", &prices, "--policy-file", &policy]);
    assert_has(&stdout(&output), &["For 2 clusters", "With the policy", "Sharing:", "\nwest "]);
    assert_has(&stderr(&run(&["savings", &east, "--policy-file", &prices])), &["prices.csv"]);
}

#[test]
fn an_eks_cluster_needs_no_price_list() {
    let output = run(&["savings", &example("cluster.yaml")]);
    assert!(output.status.success(), "{}", stderr(&output));
    assert_has(&stdout(&output), &["Dollars a month", "EC2 in us-east-1", "July 2026", "arm64 would save"]);
}
