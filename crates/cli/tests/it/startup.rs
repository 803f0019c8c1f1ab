//! Start-up behaviour: flag syntax, environment variables and process limits.

use std::path::Path;

use crate::process::{Program, bigfleet, finish, run, stderr, stdout};

#[test]
fn flags_may_be_written_as_for_a_go_program() {
    let flags = ["--instant=True", "--create-latency=1s", "--create-latency=1.5m", "--print-config"];
    let output = run(&[&["provider", "fakecloud"][..], &flags].concat());
    let printed = stdout(&output);
    for setting in ["instant = true", "create-latency = 1m30s"] {
        assert!(printed.replace('"', "").contains(setting), "{setting}: {printed}{}", stderr(&output));
    }
}

#[cfg(target_os = "linux")]
#[test]
fn the_open_file_limit_is_raised_to_the_hard_limit() {
    let folder = tempfile::tempdir().unwrap();
    let line = r#"ulimit -Sn 64; ulimit -Hn 512; echo $$ >"$1"; exec "$0" provider fakecloud --addr=127.0.0.1:0 --metrics-addr=0"#;
    let pid = folder.path().join("pid");
    let args = ["-c", line, env!("CARGO_BIN_EXE_bigfleet"), pid.to_str().unwrap()];
    let mut program = Program::start_as(Path::new("sh"), &args, &folder.path().join("log"));
    program.ready("provider");
    let pid = std::fs::read_to_string(pid).unwrap();
    let limits = std::fs::read_to_string(format!("/proc/{}/limits", pid.trim())).unwrap();
    let line = limits.lines().find_map(|line| line.strip_prefix("Max open files")).unwrap();
    assert_eq!(line.split_whitespace().take(2).collect::<Vec<_>>(), ["512", "512"]);
}

#[test]
fn conformance_takes_its_default_target_from_the_environment() {
    let folder = tempfile::tempdir().unwrap();
    let args = ["provider", "fakecloud", "--addr=127.0.0.1:0", "--metrics-addr=0", "--seed-count=32"];
    let mut provider = Program::start(&args, &folder.path().join("log"));
    let target = format!("dns:///{}", provider.ready("provider"));
    let out = format!("--out={}", folder.path().join("report").display());
    for (variable, flags) in [(target.as_str(), &[][..]), ("not an address", &["--target", &target])] {
        let mut command = bigfleet(&[&["conformance", "--only=B906", &out], flags].concat());
        command.env("BIGFLEET_PROVIDER_TARGET", variable);
        let output = finish(command);
        assert!(stderr(&output).contains("ok       B906"), "{}{}", stderr(&output), stdout(&output));
    }
}
