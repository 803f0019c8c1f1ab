//! The `--config` file and `--print-config`.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Output;

use crate::ctl::assert_has;
use crate::process::{run, stderr, stdout};

/// Every program that has `--print-config`, with its required flags.
const PROGRAMS: [&[&str]; 16] = [
    &["demo"],
    &["all-in-one"],
    &["shard", "--provider-addr=127.0.0.1:1"],
    &["coordinator"],
    &["dashboard"],
    &["operator", "--cluster-id=007", "--shard-addr=127.0.0.1:1"],
    &["provider", "fakecloud"],
    &["provider", "fault"],
    &["provider", "baremetal"],
    &["provider", "exec"],
    &["conformance"],
    &["pod-controller"],
    &["clean-up", "--namespace=bigfleet-system"],
    &["crds", "print"],
    &["crds", "install"],
    &["crds", "upgrade"],
];

fn with_file(program: &[&str], file: &Path) -> Output {
    run(&[program, &["--print-config", "--config", file.to_str().unwrap()]].concat())
}

fn with_fixture(name: &str) -> Output {
    with_file(&["shard"], &Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/config").join(name))
}

fn with_text(program: &[&str], text: impl AsRef<[u8]>) -> Output {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("settings.yaml");
    std::fs::write(&file, text).unwrap();
    with_file(program, &file)
}

#[track_caller]
fn accepted(output: &Output) -> String {
    assert_eq!(output.status.code(), Some(0), "{}", stderr(output));
    stdout(output)
}

#[track_caller]
fn refused(output: &Output) -> String {
    assert_eq!((output.status.code(), stdout(output)), (Some(2), String::new()), "{}", stderr(output));
    let message = stderr(output);
    for internal in ["untagged", "enum", "Policy", "Options", "mapping start", "Some("] {
        assert!(!message.contains(internal), "{message}");
    }
    message
}

/// The values in the text output, without their origins.
fn values(printed: &str) -> BTreeMap<&str, &str> {
    printed.lines().map(|line| line.rsplit_once(" (").unwrap().0.split_once(" = ").unwrap()).collect()
}

#[test]
fn text_is_taken_as_typed() {
    let printed = accepted(&with_fixture("retyped.yaml"));
    assert_has(
        &printed,
        &["\nid = \"007\" (file)", "data-dir = \"1.10\" (file)", "audit-log = \"off\" (file)"],
    );
    for text in ["no", "1e3", "0x1F", "0o17", "True", "1_000", ".inf", "+5", "12:30", "2026-01-31"] {
        let printed = accepted(&with_text(PROGRAMS[2], format!("id: {text}\ndata-dir: {text}\n")));
        let (values, quoted) = (values(&printed), format!("{text:?}"));
        assert_eq!([values["id"], values["data-dir"]], [&quoted, &quoted]);
    }
    let printed = accepted(&with_text(PROGRAMS[5], "daemonset-overhead: off\n"));
    assert_has(&printed, &["daemonset-overhead = \"off\" (file)"]);
}

#[test]
fn switches_and_numbers_accept_the_spellings_of_yaml() {
    for (key, text, value) in [
        ("dry-run", "yes", "true"),
        ("dry-run", "On", "true"),
        ("empty-rollup-guard", "off", "false"),
        ("empty-rollup-guard", "n", "false"),
        ("empty-rollup-guard", "oFF", "false"),
        ("execute-concurrency", "0x20", "32"),
        ("execute-concurrency", "0o17", "15"),
        ("execute-concurrency", "0b11", "3"),
        ("execute-concurrency", "010", "10"),
        ("execute-concurrency", "1_000", "1000"),
        ("execute-concurrency", "64.0", "64"),
        ("execute-concurrency", "!!int 3", "3"),
        ("max-list-bytes", "1e9", "1000000000"),
        ("reclaim-cap-fraction", ".5", "0.5"),
        ("reclaim-after", "0.0", "0s"),
        ("metrics-addr", "0", "0"),
    ] {
        let printed = accepted(&with_text(PROGRAMS[2], format!("{key}: {text}\n")));
        assert_eq!(values(&printed)[key], format!("{value:?}"), "{key}: {text}");
    }
    let message = refused(&with_text(PROGRAMS[2], "execute-concurrency: 0x0\n"));
    assert_has(&message, &["settings.yaml:1: execute-concurrency \"0x0\": is not an integer of at least 1"]);
}

#[test]
fn a_key_without_a_value_is_unset() {
    assert_has(&accepted(&with_fixture("empty-value.yaml")), &["audit-log = \"\" (default)"]);
    let printed = accepted(&with_text(PROGRAMS[2], "id: ~\ndry-run: null\nstuck-after-by-type: \"\"\n"));
    assert_has(
        &printed,
        &["id = \"shard-0\" (default)", "dry-run = \"false\" (default)", "stuck-after-by-type = \"\" (file)"],
    );
    assert_has(&refused(&with_text(&["shard"], "provider-addr:\n")), &["--provider-addr: is required"]);
}

#[test]
fn a_duplicate_key_is_refused_with_its_line() {
    assert_has(&refused(&with_fixture("duplicate.yaml")), &["duplicate.yaml", "dry-run", "twice", "line 3"]);
    assert_has(&refused(&with_text(PROGRAMS[2], r#"{"id": "a", "id": "b"}"#)), &["id", "twice"]);
}

#[test]
fn durations_may_have_fractions() {
    assert_has(&accepted(&with_fixture("fraction.yaml")), &["reclaim-after = \"1m30s\" (file)"]);
}

#[test]
fn a_line_break_is_refused_in_a_path_or_name_but_not_in_a_list_or_command() {
    let message = refused(&with_fixture("block.yaml"));
    assert_has(&message, &["block.yaml:2: data-dir \"data\\n\": must not contain a line break"]);
    assert_has(
        &refused(&with_text(&["coordinator"], "id: >\n  node-1\n")),
        &["id \"node-1\\n\"", "line break"],
    );
    let flag = run(&["coordinator", "--tls-ca=ca.pem\r", "--print-config"]);
    assert_has(&refused(&flag), &["--tls-ca \"ca.pem\\r\"", "line break"]);
    accepted(&with_text(&["pod-controller"], "exclude-namespaces: >\n  a,\n  b\n"));
    accepted(&with_text(&["provider", "exec"], "command: |\n  backend\n  --verbose\n"));
}

#[test]
fn json_merge_keys_comments_and_windows_encodings_are_read() {
    let windows = "\u{feff}---\r\n# shard\r\nid: east\r\n";
    let utf16 = Vec::from_iter(windows.encode_utf16().flat_map(u16::to_le_bytes));
    for bytes in [br#"{"id": "east", "dry-run": true}"#, &b"<<: {id: east}\n"[..], windows.as_bytes(), &utf16]
    {
        assert_has(&accepted(&with_text(PROGRAMS[2], bytes)), &["id = \"east\" (file)"]);
    }
    for empty in ["", "# nothing is set\n", "{}"] {
        assert!(!accepted(&with_text(PROGRAMS[2], empty)).contains("(file)"));
    }
}

#[test]
fn mistakes_are_named_with_their_place_and_remedy() {
    let message =
        refused(&with_text(PROGRAMS[2], "cycle_interval: 1s\nflavour: mint\nreclaim-after: soon\n"));
    assert_has(
        &message,
        &[
            "settings.yaml:1: cycle_interval: is not a setting of shard; did you mean cycle-interval?",
            "settings.yaml:2: flavour: is not a setting of shard; --help lists the settings",
            "settings.yaml:3: reclaim-after \"soon\": is not a duration",
        ],
    );
    for text in ["id: [a, b]\n", "- id\n", "id: \"open\n", "id: a\n\tdry-run: true\n"] {
        assert_has(&refused(&with_text(PROGRAMS[2], text)), &["--config ", "settings.yaml"]);
    }
}

#[test]
fn the_text_output_is_refused_as_a_file_with_a_pointer_to_the_yaml_output() {
    assert_has(&refused(&with_fixture("roundtrip.yaml")), &["roundtrip.yaml", "--print-config=yaml"]);
}

#[track_caller]
fn assert_round_trip(arguments: &[&str]) {
    let text = accepted(&run(&[arguments, &["--print-config"]].concat()));
    let yaml = accepted(&run(&[arguments, &["--print-config=yaml"]].concat()));
    let program = Vec::from_iter(arguments.iter().copied().take_while(|word| !word.starts_with("--")));
    let read_back = accepted(&with_text(&program, &yaml));
    assert_eq!(values(&read_back), values(&text), "{yaml}");
    assert!(read_back.lines().all(|line| line.ends_with(" (file)")), "{read_back}");
}

#[test]
fn the_yaml_output_of_every_program_is_read_back_to_the_same_settings() {
    PROGRAMS.into_iter().for_each(assert_round_trip);
}

#[test]
fn the_yaml_output_preserves_any_text() {
    for text in
        ["null", "~", "007", " a: b # c ", "\"'\\", "a\nb\t\u{7f}\u{85}\u{2028}\u{feff}\u{e9}\u{1f680}"]
    {
        assert_round_trip(&["pod-controller", &format!("--unmanaged-node-selector={text}"), "--qps=007"]);
    }
    assert_round_trip(
        &[PROGRAMS[2], &["--reclaim-after=1.0000005s", "--reclaim-cap-fraction=1e-7"]].concat(),
    );
}

#[test]
fn only_the_path_of_a_secret_is_printed() {
    let token = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&token, "correct-horse").unwrap();
    let path = token.path().to_str().unwrap();
    for form in ["--print-config", "--print-config=yaml"] {
        let printed = accepted(&run(&["dashboard", "--auth=token", "--auth-token-file", path, form]));
        assert!(printed.contains(path) && !printed.contains("correct-horse"), "{printed}");
    }
}
