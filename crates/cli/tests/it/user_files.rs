//! Inventories, scenarios, saved fleets, catalogues and templates as people write them.

use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

use bigfleet_operator::template::Template;
use bigfleet_operator::template::bootstrap::{Bootstrap, Statics};
use bigfleet_proto::v1alpha1::BootstrapRequest;
use bigfleet_provider_kit::Backend as _;
use bigfleet_provider_kit::baremetal::BareMetal;
use bigfleet_types::ClusterId;
use serde_json::Value;

use crate::process::{Program, run, stderr, stdout};

fn fixture(name: &str) -> String {
    format!("{}/tests/fixtures/user-files/{name}", env!("CARGO_MANIFEST_DIR"))
}

fn example(name: &str) -> String {
    format!("{}/../../examples/{name}", env!("CARGO_MANIFEST_DIR"))
}

fn write(folder: &Path, name: &str, content: impl AsRef<[u8]>) -> String {
    let path = folder.join(name);
    std::fs::write(&path, content).unwrap();
    path.to_str().unwrap().to_owned()
}

fn utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{}", text.replace('\n', "\r\n")).encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn output(args: &[&str]) -> String {
    let output = run(args);
    assert!(output.status.success(), "{args:?}: {}", stderr(&output));
    stdout(&output)
}

fn refusal(args: &[&str]) -> String {
    let output = run(args);
    assert_eq!((output.status.code(), stdout(&output)), (Some(2), String::new()), "{args:?}");
    stderr(&output)
}

/// Starts a provider and returns its machines and its log.
fn serve(provider: &str, flags: &[&str]) -> (Vec<Value>, String) {
    let folder = tempfile::tempdir().unwrap();
    let args = [&["provider", provider, "--addr=127.0.0.1:0", "--metrics-addr=0"], flags].concat();
    let mut program = Program::start(&args, &folder.path().join("log"));
    let address = program.ready("provider").to_string();
    let machines = output(&["ctl", "--provider", &address, "--output", "json", "machines"]);
    (serde_json::from_str(&machines).unwrap(), program.logged())
}

#[test]
fn a_scenario_takes_numbers_as_quantities_and_short_state_names() {
    let trace = output(&["simulate", &example("scenarios/spot-or-on-demand.yaml")]);
    for name in ["scen-number.yaml", "scen-short-enum.yaml"] {
        assert_eq!(output(&["simulate", &fixture(name)]), trace, "{name}");
    }
}

#[test]
fn decide_gives_the_same_bytes_for_json_yaml_and_utf16() {
    let folder = tempfile::tempdir().unwrap();
    let path = example("decide/whole-pods.json");
    let json = std::fs::read_to_string(&path).unwrap();
    let yaml = serde_saphyr::to_string(&serde_json::from_str::<Value>(&json).unwrap()).unwrap();
    let decision = output(&["decide", &path]);
    for content in [utf16(&json), utf16(&yaml), yaml.into_bytes()] {
        assert_eq!(output(&["decide", &write(folder.path(), "fleet", content)]), decision);
    }
}

#[test]
fn decide_refuses_a_cluster_id_with_spaces_at_its_line() {
    let message = refusal(&["decide", &fixture("decide-cluster-spaces.json")]);
    assert!(
        message.contains(".machine.cluster: \" web \" is not a cluster id; remove the whitespace (line 19,"),
        "{message}"
    );
}

#[test]
fn what_if_reads_a_manifest_saved_by_powershell() {
    let folder = tempfile::tempdir().unwrap();
    let manifest = example("what-if/checkout.yaml");
    let saved = write(folder.path(), "checkout.yaml", utf16(&std::fs::read_to_string(&manifest).unwrap()));
    let predict =
        |path: &str| output(&["what-if", &example("what-if/fleet.json"), &format!("--add=shop={path}")]);
    assert_eq!(predict(&saved), predict(&manifest));
}

#[test]
fn decide_and_what_if_read_a_policy_file_and_refuse_an_invalid_one_at_its_line() {
    let (folder, fleet) = (tempfile::tempdir().unwrap(), example("what-if/fleet.json"));
    let policy = std::fs::read_to_string(example("policy/policy.yaml")).unwrap();
    let flag = |content: Vec<u8>| format!("--policy-file={}", write(folder.path(), "policy.yaml", content));
    let add = format!("--add=shop={}", example("what-if/checkout.yaml"));
    let predicted = output(&["what-if", &fleet, &add, &flag(utf16(&policy))]);
    assert!(predicted.contains("the fleet policy limits this cluster to 2 machines"), "{predicted}");

    let shared = "{format: bigfleet.policy/v1, fleet: {limits: {machines: 1}, shares: {a: 1, b: 1}}}";
    let (pods, shared) = (example("decide/short-of-machines.json"), flag(shared.into()));
    assert!(refusal(&["decide", &pods, &shared]).contains("add --shard with one of: a, b"));
    assert!(output(&["decide", &pods, &shared, "--shard=a"]).contains("\"FLEET_LIMIT\""));

    let invalid = flag(policy.replace("machines: 20", "machines: -20").into());
    for command in ["decide", "what-if"] {
        let message = refusal(&[command, &fleet, &invalid]);
        assert!(message.contains("policy.yaml: ") && message.contains("(line 6,"), "{message}");
    }
}

#[test]
fn an_oversized_file_or_a_device_is_refused_by_name() {
    let file = tempfile::NamedTempFile::new().unwrap();
    file.as_file().set_len(3 << 30).unwrap();
    for (path, problem) in
        [(file.path().to_str().unwrap(), "larger than the limit"), ("/dev/zero", "is a device")]
    {
        for command in [
            &["decide"][..],
            &["simulate"],
            &["what-if", "--lose-spot"],
            &["provider", "baremetal", "--addr=127.0.0.1:0", "--metrics-addr=0", "--inventory"],
            &["provider", "fakecloud", "--addr=127.0.0.1:0", "--metrics-addr=0", "--archetypes"],
        ] {
            let message = refusal(&[command, &[path]].concat());
            assert!(message.contains(path) && message.contains(problem), "{command:?}: {message}");
        }
    }
}

#[test]
fn a_catalogue_keeps_text_as_typed_and_takes_merge_keys() {
    let folder = tempfile::tempdir().unwrap();
    let classes = "- &a {name: 007, count: 1, idle: yes, instance_type: 1.10, resources: {cpu: 4}}\n- {<<: *a, name: off}\n";
    let (machines, _) =
        serve("fakecloud", &["--archetypes", &write(folder.path(), "classes.yaml", utf16(classes))]);
    for id in ["007-0", "off-0"] {
        let machine = machines.iter().find(|machine| machine["id"] == id).unwrap();
        assert_eq!((&machine["instance_type"], &machine["state"]), (&"1.10".into(), &"Idle".into()));
    }
}

#[test]
fn an_inventory_may_share_anchors_and_give_a_command_as_one_line() {
    for (name, count) in [("rack-merge101.yaml", 101), ("rack-cmdstr.yaml", 2)] {
        let (machines, log) = serve("baremetal", &["--inventory", &fixture(name)]);
        assert_eq!(machines.len(), count, "{name}");
        assert!(!log.contains("inventory="), "{log}");
    }
}

#[test]
fn a_probable_mistake_in_an_inventory_is_logged_once_at_start() {
    for (name, warning) in [
        ("rack-dupaddr.yaml", "machines[1].address: rack-1-b and rack-1-a share the address"),
        ("rack-alloc.yaml", "machines[0].allocatable: rack-1-a offers 620 of"),
        ("rack-nohook.yaml", "is not an executable file"),
    ] {
        let (machines, log) = serve("baremetal", &["--inventory", &fixture(name)]);
        assert_eq!((machines.len(), log.matches(warning).count()), (2, 1), "{name}: {log}");
    }
}

#[tokio::test]
async fn an_inventory_of_100_000_machines_that_share_an_anchor_loads() {
    let folder = tempfile::tempdir().unwrap();
    let mut text = std::fs::read_to_string(fixture("rack-merge101.yaml")).unwrap();
    for n in 101..100_000 {
        writeln!(text, "  - {{<<: *m, id: m{n}}}").unwrap();
    }
    let backend = BareMetal::open(write(folder.path(), "rack.yaml", text), None).unwrap();
    let machines = backend.describe().await.unwrap();
    assert_eq!(machines.len(), 100_000);
    assert_eq!((&*machines[99_999].id, &*machines[99_999].resources["cpu"]), ("m99999", "64"));
}

fn bootstrap(name: &str) -> Bootstrap {
    let template = Template::load(Path::new(&fixture(name))).unwrap();
    Bootstrap::new(ClusterId::trusted("east"), Some(template), Statics::default(), Duration::from_secs(60))
}

#[test]
fn a_blob_has_no_byte_order_mark_and_unix_line_ends_and_may_be_indented() {
    let request = BootstrapRequest { machine_id: "m-1".to_owned(), ..BootstrapRequest::default() };
    for (name, blob) in [
        ("template-bom.tmpl", "#cloud-config\nhostname: m-1\n"),
        ("template-crlf.tmpl", "#!/bin/sh\necho east\n"),
        ("template-indent.tmpl", "#cloud-config\nca: |\n  east\n"),
    ] {
        assert_eq!(bootstrap(name).blob(&request).unwrap().user_data, blob, "{name}");
    }
}

#[test]
fn an_empty_or_misspelt_template_is_refused_before_any_request() {
    let empty = Template::load(Path::new(&fixture("template-empty.tmpl"))).unwrap_err().to_string();
    assert!(empty.contains("template-empty.tmpl cannot be used: it is empty"), "{empty}");
    let typo = bootstrap("template-typo.tmpl").try_out(false).unwrap_err().to_string();
    assert!(typo.starts_with("line 2") && typo.contains("ClusterId"), "{typo}");
}
