//! One small scenario for each rule of the format, with its expected result.
//!
//! `b` bootstraps, `p` provisions, `x` preempts, `r` reclaims and `d` deletes a machine.

use crate::{lines, played, run};

/// Builds a scenario from `other` members and the YAML lines of `fleet` and `steps`.
fn scenario(other: &str, fleet: &str, steps: &str) -> String {
    format!("format: bigfleet.scenario/v1\n{other}\nfleet:\n{fleet}\nsteps:\n{steps}\n")
}

fn machines(count: u32, id: &str, state: &str) -> String {
    let resources = "resources: {resources: {cpu: '4'}}";
    let kind = "capacityType: CAPACITY_TYPE_ON_DEMAND, pricePerHour: 1";
    format!(
        "- {{count: {count}, machine: {{id: '{id}', state: MACHINE_STATE_{state}, {kind}, {resources}}}}}"
    )
}

/// A roll-up that requests `cpu` cores, or an empty roll-up for 0.
fn wants(cluster: &str, cpu: u32, priority: i32) -> String {
    let row =
        format!("{{aggregateResources: {{cpu: '{cpu}'}}, minUnit: {{cpu: '4'}}, priority: {priority}}}");
    let rows = if cpu == 0 { "" } else { &row };
    format!("- rollup: {{clusterId: {cluster}, needs: [{rows}]}}\n")
}

fn cycles(cycles: u32) -> String {
    format!("- cycles: {cycles}\n")
}

/// Summarises each cycle as `actions: states`.
fn story(text: &str) -> Vec<String> {
    let cycles = lines(&played(text)).into_iter().filter(|line| line["kind"] == "cycle");
    cycles
        .map(|line| {
            let name = |value: &serde_json::Value| value.as_str().unwrap().to_owned();
            let actions = line["actions"].as_array().unwrap().iter().map(|action| {
                let kind = match name(&action["kind"]).as_str() {
                    "Preempt" => "x".to_owned(),
                    kind => kind[..1].to_lowercase(),
                };
                kind + " " + &name(&action["machine_id"])
            });
            let actions: Vec<_> = actions.collect();
            let states = line["state"]["by_state"].as_object().unwrap().iter();
            let states: Vec<_> = states.map(|(state, number)| format!("{state} {number}")).collect();
            format!("{}: {}", actions.join(", "), states.join(", "))
        })
        .collect()
}

/// Returns the kind and the notes of each trace line that has notes.
fn notes(text: &str) -> Vec<(String, Vec<String>)> {
    let noted = lines(&played(text)).into_iter().filter(|line| !line["notes"].is_null());
    let texts = |value: &serde_json::Value| {
        value.as_array().unwrap().iter().map(|note| note.as_str().unwrap().to_owned()).collect()
    };
    noted.map(|line| (line["kind"].as_str().unwrap().to_owned(), texts(&line["notes"]))).collect()
}

/// Without a dwell, a provisioned machine joins immediately, and the trace shows only the Provision.
#[test]
fn a_provision_without_dwell_goes_on_as_a_bootstrap_at_once() {
    let text = scenario("", &machines(2, "s-{i}", "SPECULATIVE"), &(wants("a", 4, 1) + &cycles(2)));
    assert_eq!(story(&text), ["p s-0: Configured 1, Speculative 1", ": Configured 1, Speculative 1"]);
    // With a dwell for `configure`, it is Configuring at the end of the cycle.
    let text = scenario(
        "dwell: {configure: 2}",
        &machines(1, "s-{i}", "SPECULATIVE"),
        &(wants("a", 4, 1) + &cycles(3)),
    );
    let configured: Vec<_> = lines(&played(&text))
        .iter()
        .filter(|line| line["kind"] == "cycle")
        .map(|line| line["state"]["by_state"].to_string())
        .collect();
    assert_eq!(configured, [r#"{"Configuring":1}"#, r#"{"Configuring":1}"#, r#"{"Configured":1}"#]);
}

/// With a dwell, the machine becomes Idle and unassigned, and the first Need in precedence order takes it.
#[test]
fn a_provision_with_dwell_leaves_an_idle_machine_that_belongs_to_nobody() {
    let fleet = machines(1, "s-{i}", "SPECULATIVE");
    let steps = wants("a", 4, 1) + &cycles(2) + &wants("b", 4, 9) + &cycles(2);
    let text = scenario("dwell: {create: 2}", &fleet, &steps);
    assert_eq!(story(&text), ["p s-0: Creating 1", ": Creating 1", "b s-0: Configured 1", ": Configured 1"]);
    assert_eq!(
        lines(&played(&text)).last().unwrap()["state"]["configured_per_cluster"].to_string(),
        r#"{"b":1}"#
    );
}

/// A transition that starts in cycle t with dwell d completes at the start of cycle t + d, before its
/// decision.
#[test]
fn drains_are_over_before_the_cycle_in_which_they_are_due_decides() {
    let steps = wants("a", 4, 1) + &cycles(1) + &wants("b", 4, 9) + &cycles(4);
    let text = scenario("dwell: {drain: 3}", &machines(1, "m-{i}", "IDLE"), &steps);
    let moved =
        ["b m-0: Configured 1", "x m-0: Draining 1", ": Draining 1", ": Draining 1", "b m-0: Configured 1"];
    assert_eq!(story(&text), moved);
}

/// A restart loses the fact that the machine is being created for `a`. So `b`, which has precedence, is
/// credited with it, and `a` buys another. Without the restart, `b` buys.
#[test]
fn a_restart_drops_created_for() {
    let told = |fault: &str| {
        let fleet = machines(3, "s-{i}", "SPECULATIVE");
        let again = wants("b", 4, 9) + &wants("a", 4, 1);
        scenario("dwell: {create: 5}", &fleet, &(wants("a", 4, 1) + &cycles(1) + fault + &again + &cycles(1)))
    };
    let bought = |text: &str| {
        let lines = lines(&played(text));
        let last = lines.iter().rfind(|line| line["kind"] == "cycle").unwrap();
        last["actions"].to_string()
    };
    let provision =
        |cluster: &str| format!(r#"[{{"cluster":"{cluster}","kind":"Provision","machine_id":"s-1"}}]"#);
    assert_eq!(bought(&told("")), provision("b"));
    assert_eq!(bought(&told("- fault: {kind: restart}\n")), provision("a"));
}

/// After a restart, nothing is reclaimed from a cluster until it has reported again.
#[test]
fn a_restart_blocks_reclaims_and_forgets_roll_ups_and_shortfall_ages() {
    let fleet = machines(1, "m-{i}", "IDLE");
    let steps = wants("a", 8, 1)
        + &cycles(3)
        + "- fault: {kind: restart}\n"
        + &cycles(2)
        + &wants("a", 8, 1)
        + &cycles(1)
        + &wants("a", 0, 1)
        + &cycles(2);
    let text = scenario("", &fleet, &steps);
    let told = story(&text);
    assert_eq!(told[3..5], [": Configured 1", ": Configured 1"], "nobody spoke, nothing is reclaimed");
    assert_eq!(told[5..], [": Configured 1", "r m-0: Idle 1", ": Idle 1"]);
    assert_eq!(notes(&text), [("cycle".to_owned(), vec!["restart".to_owned()])]);
    // The shortfall ages restart too.
    let aged = scenario(
        "",
        &fleet,
        &(wants("a", 8, 1) + &cycles(3) + "- fault: {kind: restart}\n" + &wants("a", 8, 1) + &cycles(2)),
    );
    let end = notes(&aged).pop().unwrap();
    assert!(end.0 == "scenario_end" && end.1[0].ends_with(" - age 2 cpu=4"), "{end:?}");
}

/// The fault takes effect at the next transition, and the second attempt uses another machine.
#[test]
fn configure_fails_ends_in_failed_once() {
    let steps =
        "- fault: {kind: configure-fails, machine: m-0}\n".to_owned() + &wants("a", 4, 1) + &cycles(3);
    let text = scenario("", &machines(2, "m-{i}", "IDLE"), &steps);
    assert_eq!(
        story(&text),
        ["b m-0: Failed 1, Idle 1", "b m-1: Configured 1, Failed 1", ": Configured 1, Failed 1"]
    );
    assert_eq!(notes(&text), [("rollup".to_owned(), vec!["configure-fails m-0".to_owned()])]);
}

/// Each transition fails at the time at which it would have completed.
#[test]
fn creates_drains_and_deletes_fail_when_they_are_due() {
    let fails = |kind: &str| format!("- fault: {{kind: {kind}-fails, machine: m-0}}\n");
    let create = scenario(
        "dwell: {create: 2}",
        &machines(1, "m-{i}", "SPECULATIVE"),
        &(wants("a", 4, 1) + &cycles(1) + &fails("create") + &cycles(2)),
    );
    assert_eq!(story(&create), ["p m-0: Creating 1", ": Creating 1", ": Failed 1"]);
    let instantly = scenario(
        "",
        &machines(1, "m-{i}", "SPECULATIVE"),
        &(fails("create") + &wants("a", 4, 1) + &cycles(1)),
    );
    assert_eq!(story(&instantly), ["p m-0: Failed 1"]);
    let drain = scenario(
        "",
        &machines(1, "m-{i}", "IDLE"),
        &(wants("a", 4, 1) + &cycles(1) + &fails("drain") + &wants("a", 0, 1) + &cycles(1)),
    );
    assert_eq!(story(&drain)[1], "r m-0: Failed 1");
    let delete = scenario(
        "policy: {idleHoldSeconds: {onDemand: 10}}",
        &machines(1, "m-{i}", "IDLE"),
        &(fails("delete") + &cycles(2)),
    );
    assert_eq!(story(&delete), [": Idle 1", "d m-0: Failed 1"]);
}

/// A fault with a cluster and a count affects the first Configured machines, with ids sorted as strings.
#[test]
fn remove_and_fail_affect_the_first_configured_machines_by_id() {
    let fleet = machines(12, "m-{i}", "IDLE");
    let steps = wants("a", 44, 1)
        + &cycles(1)
        + "- fault: {kind: remove, cluster: a, count: 3}\n- fault: {kind: fail, cluster: a, count: 1}\n"
        + "- fault: {kind: fail, cluster: nobody, count: 1}\n- fault: {kind: remove, machine: m-9}\n"
        + &cycles(1);
    let text = scenario("", &fleet, &steps);
    // All but m-9 are bootstrapped, because it sorts last as a string.
    let struck = ["remove m-0 m-1 m-10", "fail m-11", "fail", "remove m-9"].map(str::to_owned).to_vec();
    let all = notes(&text);
    assert_eq!(all[0], ("cycle".to_owned(), struck));
    assert_eq!(story(&text)[1], ": Configured 7, Failed 1");
    assert!(all[1].1[0].ends_with(" - age 1 cpu=16"), "{all:?}");
}

/// If a roll-up is lost, the previous one stays in force. A duplicate has no further effect.
#[test]
fn lost_and_repeated_roll_ups_change_no_decision() {
    let fleet = machines(3, "m-{i}", "IDLE");
    let one = wants("a", 8, 1);
    let sent = |each: &str| {
        scenario(
            "",
            &fleet,
            &(one.clone()
                + &cycles(1)
                + each
                + &cycles(1)
                + each
                + &cycles(1)
                + &wants("a", 4, 1)
                + &cycles(1)),
        )
    };
    let told = story(&sent(&one));
    assert_eq!(
        told,
        [
            "b m-0, b m-1: Configured 2, Idle 1",
            ": Configured 2, Idle 1",
            ": Configured 2, Idle 1",
            "r m-1: Configured 1, Idle 2"
        ]
    );
    assert_eq!(story(&sent("")), told, "lost");
    assert_eq!(story(&sent(&(one.clone() + &one))), told, "twice");
}

/// A shortfall's age starts at 1, grows by one per cycle, and restarts if the shortfall was resolved in
/// between.
#[test]
fn shortfalls_age_by_the_cycle() {
    let fleet = machines(1, "m-{i}", "IDLE");
    let end = |steps: &str| {
        let last = notes(&scenario("", &fleet, steps)).pop();
        last.map(|(kind, notes)| {
            assert_eq!(kind, "scenario_end");
            notes
                .iter()
                .map(|note| note.split_once(" - ").unwrap().1.to_owned())
                .collect::<Vec<_>>()
                .join("; ")
        })
    };
    let (more, less) = (wants("a", 8, 1), wants("a", 4, 1));
    assert_eq!(end(&(more.clone() + &cycles(1))).as_deref(), Some("age 1 cpu=4"));
    assert_eq!(end(&(more.clone() + &cycles(7))).as_deref(), Some("age 7 cpu=4"));
    assert_eq!(end(&(more.clone() + &cycles(7) + &less + &cycles(1))), None);
    let away = more.clone() + &cycles(7) + &less + &cycles(1) + &more + &cycles(2);
    assert_eq!(end(&away).as_deref(), Some("age 2 cpu=4"));
    // The amount is the current one, and the age covers the whole shortfall. Without a cycle there is no
    // shortfall.
    assert_eq!(
        end(&(more.clone() + &cycles(2) + &wants("a", 24, 1) + &cycles(1))).as_deref(),
        Some("age 3 cpu=20")
    );
    assert_eq!(end(&more), None);
    // Sorted by higher priority, then by age, regardless of the cluster names.
    let many = wants("a", 8, 1) + &cycles(2) + &wants("c", 4, 5) + &wants("b", 8, 1) + &cycles(2);
    let last = notes(&scenario("", &fleet, &many)).pop().unwrap().1;
    let shown: Vec<_> = last.iter().map(|note| note.replace(note.split(' ').nth(2).unwrap(), "F")).collect();
    assert_eq!(shown, ["shortfall a F - age 4 cpu=8", "shortfall b F - age 2 cpu=8"]);
}

/// Nested repeats, and the placeholders in machine templates.
#[test]
fn repeats_nest_and_machines_are_numbered() {
    let fleet =
        "- {count: 6, from: 8, machine: {id: 'm-{i}', state: 3, zone: 'z{i%3}', labels: {rack: 'r{i/4}'},
        resources: {resources: {cpu: '4'}}}}";
    let need = |key: &str, value: &str| {
        let fits = format!("requirements: [{{key: {key}, operator: OPERATOR_IN, values: [{value}]}}]");
        format!(
            "- rollup: {{clusterId: {value}, needs: [{{{fits}, aggregateResources: {{cpu: '100'}}, minUnit: {{cpu: '4'}}}}]}}\n"
        )
    };
    let steps = need("topology.kubernetes.io/zone", "z1")
        + &need("rack", "r2")
        + "- repeat: {times: 2, steps: [{cycles: 1}, {repeat: {times: 3, steps: [{cycles: 2}]}}]}\n";
    let text = scenario("", fleet, &steps);
    let told = story(&text);
    assert_eq!(told.len(), 14);
    // 8..=13: zone z1 has 10 and 13, rack r2 has 8 to 11, and r2 comes first by name.
    assert_eq!(told[0], "b m-10, b m-11, b m-13, b m-8, b m-9: Configured 5, Idle 1");
    let end = lines(&played(&text)).pop().unwrap();
    assert_eq!(end["step"], 1 + 2 + 14);
}

/// Assigned machines are attributed as if they had been bound for their row.
#[test]
fn assigned_machines_are_attributed_to_their_row() {
    let bound = |assigned: &str| {
        let machine = "machine: {id: 'm-{i}', state: 5, cluster: a, resources: {resources: {cpu: '4'}}}";
        scenario(
            "",
            &format!("- {{{machine}{assigned}}}"),
            &(wants("a", 4, 50) + &wants("b", 4, 40) + &cycles(1) + &wants("b", 4, 60) + &cycles(1)),
        )
    };
    // The machine has the priority of its Need, 50, so priority 40 cannot preempt it and 60 can.
    assert_eq!(story(&bound(", assigned: {cluster: a, row: 0}")), [": Configured 1", "x m-0: Idle 1"]);
}

/// The most expensive machines are reclaimed first: at most half of them per cycle, and at least one.
#[test]
fn the_reclaim_cap_defers_later_reclaims() {
    let fleet = machines(4, "m-{i}", "IDLE");
    let steps = wants("a", 16, 1) + &cycles(1) + &wants("a", 0, 1) + &cycles(4);
    let text = scenario("policy: {reclaimCapFraction: 0.5}", &fleet, &steps);
    assert_eq!(
        story(&text)[1..],
        ["r m-2, r m-3: Configured 2, Idle 2", "r m-1: Configured 1, Idle 3", "r m-0: Idle 4", ": Idle 4"]
    );
}

/// Transitions in progress at the start count as started in cycle 0 by an earlier shard process.
#[test]
fn transitions_in_progress_at_the_start_complete() {
    let fleet = [machines(1, "c", "CREATING"), machines(1, "d", "DELETING")].join("\n")
        + "\n- machine: {id: q, state: MACHINE_STATE_DRAINING, cluster: a, resources: {resources: {cpu: '4'}}}";
    let text = scenario("dwell: {create: 2, drain: 1}", &fleet, &cycles(2));
    assert_eq!(story(&text), [": Creating 1, Idle 1, Speculative 1", ": Idle 2, Speculative 1"]);
}

/// The trace is complete even if expectations fail.
#[test]
fn failed_expectations_are_reported_by_their_path() {
    let expect = "expect:
- {actions: 3}
- {from: 2, actions: 1, kinds: [Reclaim]}
- {from: 1, to: 1, kinds: [Bootstrap, Provision], actions: 2}
- {to: 9, actions: 4, byState: {Configured: 1, Failed: 1}, configured: {a: 2, none: 0}, shortfalls: 1}";
    let text = scenario(
        expect,
        &machines(2, "m-{i}", "IDLE"),
        &(wants("a", 8, 1) + &cycles(1) + &wants("a", 4, 1) + &cycles(1)),
    );
    let (trace, failures) = run(&text);
    assert!(trace.ends_with("}\n") && trace.contains("scenario_end"), "{trace}");
    assert_eq!(
        failures,
        [
            "$.expect[3].actions: expected 4 of Bootstrap, Provision, Preempt, Reclaim, Delete in cycles 1 to 9, there are 3",
            "$.expect[3].byState.Failed: expected 1 machines at the end, there are 0",
            "$.expect[3].configured.a: expected 2 machines at the end, there are 1",
            "$.expect[3].shortfalls: expected 1 at the end, there are 0",
        ]
    );
}
