//! The default address of each port that accepts commands.

use crate::process::{bigfleet, finish, stderr, stdout};

/// The setting `flag` of a command, as `--print-config` shows it.
fn effective(line: &str, environment: &[(&str, &str)], flag: &str) -> String {
    let mut command = bigfleet(&Vec::from_iter(line.split(' ')));
    command.arg("--print-config").envs(environment.iter().copied());
    let output = finish(command);
    let printed = stdout(&output);
    let value =
        printed.lines().find_map(|line| line.strip_prefix(flag)?.strip_prefix(" = \"")?.split('"').next());
    value.unwrap_or_else(|| panic!("{line}: {printed}{}", stderr(&output))).to_owned()
}

#[test]
fn without_tls_a_control_port_is_on_loopback_unless_its_address_is_given() {
    for (program, flag, port) in [
        ("shard --provider-addr=p:1", "listen", 7780),
        ("coordinator", "listen", 7790),
        ("coordinator", "raft-bind", 7791),
        ("all-in-one", "shard-listen", 7780),
        ("provider fakecloud", "addr", 9000),
        ("provider exec --command=true", "addr", 9000),
        ("provider baremetal --inventory=rack.yaml", "addr", 9000),
        ("provider fault", "addr", 9400),
    ] {
        let (loopback, all) = (format!("127.0.0.1:{port}"), format!(":{port}"));
        assert_eq!(effective(program, &[], flag), loopback);
        assert_eq!(effective(&format!("{program} --tls-cert=c"), &[], flag), all);
        assert_eq!(effective(&format!("{program} --{flag}={all}"), &[], flag), all);
    }
}

#[test]
fn tls_and_the_address_count_from_every_source() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let configured = format!("coordinator --config={}", file.path().display());
    for (key, variable, value) in
        [("tls-cert", "BIGFLEET_TLS_CERT", "c"), ("listen", "BIGFLEET_LISTEN", ":7790")]
    {
        std::fs::write(&file, format!("{key}: {value:?}")).unwrap();
        assert_eq!(effective(&configured, &[], "listen"), ":7790");
        assert_eq!(effective("coordinator", &[(variable, value)], "listen"), ":7790");
    }
    let overridden = effective("coordinator --tls-cert=", &[("BIGFLEET_TLS_CERT", "c")], "listen");
    assert_eq!(overridden, "127.0.0.1:7790");
}
