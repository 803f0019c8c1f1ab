//! Flags, metrics and the provider kit.

use super::{copy, read};
use crate::process::{Program, run, stdout};
use crate::provider::{Client, build_provider, root, whole_life};

#[test]
fn every_subcommand_and_flag_still_works() {
    for line in read("../last-release/flags.txt").lines() {
        let (command, flags) = line.split_once(':').unwrap();
        let command = Vec::from_iter(command.split_whitespace());
        let help = stdout(&run(&[&command[..], &["--help"]].concat()));
        assert!(help.contains(&format!("bigfleet {}", command.join(" "))), "{command:?} is gone");
        let is_shown = |flag: &str| {
            help.lines().any(|line| {
                line.split([' ', ',', '[']).filter(|word| !word.is_empty()).take(2).any(|word| word == flag)
            })
        };
        for hidden in flags.split_whitespace().filter(|flag| !is_shown(flag)) {
            let output = run(&[&command[..], &[&format!("{hidden}=1"), "--help"]].concat());
            assert!(output.status.success(), "{command:?} {hidden} is gone");
        }
    }
}

#[test]
fn the_help_begins_with_the_common_flags_and_groups_the_others() {
    let help = stdout(&run(&["shard", "--help"]));
    let order = [
        "--provider-addr <",
        "\nScale-down:",
        "--reclaim-after <",
        "\nTuning:",
        "--cycle-interval <",
        "\nSecurity:",
    ];
    assert!(order.map(|text| help.find(text).expect(text)).is_sorted(), "{help}");
    assert!(!help.contains("--bootstrap-timeout") && !help.contains("Other options"), "{help}");
    assert!(!stdout(&run(&["demo", "--help"])).contains("--cycle-interval"));
}

/// The reference is generated from the programs' registries.
#[test]
fn every_metric_keeps_its_name_and_type() {
    let reference = std::fs::read_to_string(root().join("docs/reference/metrics.md")).unwrap();
    for line in read("../last-release/metrics.txt").lines() {
        let (name, kind) = line.split_once(' ').unwrap();
        assert!(reference.contains(&format!("| `{name}` | {kind} |")), "gone or changed: {line}");
    }
}

#[tokio::test]
async fn a_provider_from_the_released_scaffold_builds_and_serves() {
    let folder = copy();
    let source = folder.path().join("provider");
    let checkout = root().canonicalize().unwrap().display().to_string();
    std::fs::write(
        source.join("Cargo.toml"),
        read("provider/Cargo.toml.txt").replace("{{checkout}}", &checkout),
    )
    .unwrap();
    let (program, _warnings) = build_provider(&source, "released");

    let args = ["--addr=127.0.0.1:0", "-metrics-addr=0", "--use-fake-backend", "--seed-count", "8"];
    let mut running = Program::start_as(&program, &args, &folder.path().join("log"));
    let mut client = Client::connect(running.ready("provider"));
    assert_eq!(client.list().await.len(), 8);
    whole_life(&mut client, "slot-0", "a").await;
}
