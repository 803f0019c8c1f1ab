//! Units and node reports over time.

use crate::run;

/// Runs `steps` on six machines of 8 CPUs and checks `expect`.
fn play(steps: &str, expect: &str) {
    let (trace, failures) = run(&format!(
        "format: bigfleet.scenario/v1
dwell: {{create: [1, 4], configure: [0, 2], drain: 1}}
fleet:
- count: 6
  machine: {{id: 'vm-{{i}}', state: MACHINE_STATE_SPECULATIVE, resources: {{resources: {{cpu: '8'}}}}}}
steps: [{steps}]
expect: [{expect}]"
    ));
    assert_eq!(failures, Vec::<String>::new(), "{trace}");
}

const NEEDS: &str = "clusterId: a, needs: [{units: [{resources: {cpu: '5'}, count: 2}]}]";

#[test]
fn standing_units_buy_once_even_across_a_restart() {
    let rollup = format!("{{rollup: {{{NEEDS}}}}}");
    let steps = format!("{rollup}, {{cycles: 1}}, {{fault: {{kind: restart}}}}, {rollup}, {{cycles: 30}}");
    play(&steps, "{kinds: [Provision], actions: 2}, {kinds: [Reclaim], actions: 0}, {configured: {a: 2}}");
}

#[test]
fn a_reclaimed_machine_leaves_the_report_and_may_join_again() {
    let drained = "nodeReport: {nodes: [{machineId: vm-0, use: USE_DRAINED}]}";
    let steps = format!(
        "{{rollup: {{{NEEDS}}}}}, {{cycles: 9}}, {{rollup: {{clusterId: a, {drained}}}}}, {{cycles: 3}}, \
         {{rollup: {{{NEEDS}, placement: true}}}}, {{cycles: 30}}"
    );
    play(&steps, "{kinds: [Provision], actions: 2}, {kinds: [Reclaim], actions: 2}, {configured: {a: 2}}");
}

#[test]
fn a_report_stays_only_while_roll_ups_say_placement() {
    let busy = "{rollup: {clusterId: a, nodeReport: {nodes: [{machineId: vm-0, use: USE_BUSY}]}}}";
    for (placement, kept) in [(true, 1), (false, 0)] {
        let steps = format!(
            "{{rollup: {{{NEEDS}}}}}, {{cycles: 9}}, {busy}, {{cycles: 3}}, \
             {{rollup: {{clusterId: a, placement: {placement}}}}}, {{cycles: 3}}"
        );
        play(&steps, &format!("{{kinds: [Reclaim], actions: {}}}", 2 - kept));
    }
}
