//! Drills that once failed, as files in `tests/drills`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use bigfleet_cluster_sim::coverage::Coverage;
use bigfleet_fleet_sim::Drill;

use crate::drills::passes;

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/drills")
}

pub(crate) fn read(name: &str) -> Drill {
    std::fs::read_to_string(folder().join(format!("{name}.yaml"))).unwrap().parse().unwrap()
}

/// `situation` names counts of the outcome and excuses. Without one of them, the drill no longer tests what it says.
fn check(name: &str, situation: &[&str]) {
    drop(Coverage::take());
    let mut counts = passes(&read(name)).counts;
    counts.extend(Coverage::take().into_iter().map(|(excuse, count, _)| (excuse, count)));
    for wanted in situation {
        assert!(counts.get(wanted).is_some_and(|count| *count > 0), "the run lacks \"{wanted}\": {counts:?}");
    }
}

/// One test for each file, with what must happen in its run.
macro_rules! stored {
    ($($name:ident: $situation:expr,)*) => {
        const NAMES: &[&str] = &[$(stringify!($name)),*];
        $(
            #[test]
            fn $name() {
                check(stringify!($name), &$situation);
            }
        )*
    };
}

#[test]
fn every_file_has_a_test() {
    let stem = |entry: std::fs::DirEntry| entry.path().file_stem().unwrap().to_string_lossy().into_owned();
    let files = BTreeSet::from_iter(std::fs::read_dir(folder()).unwrap().flatten().map(stem));
    assert_eq!(files, NAMES.iter().map(ToString::to_string).collect());
}

#[test]
fn the_drill_of_any_seed_is_read_as_it_was_written() {
    for drill in (0..300).map(Drill::random) {
        assert_eq!(drill.to_string().parse::<Drill>().unwrap(), drill);
    }
}

#[test]
fn a_misspelt_step_is_refused() {
    let text = format!("{}  - [1, {{Scale: {{shard: 0, pod: 1}}}}]\n", Drill::random(0));
    let error = text.parse::<Drill>().unwrap_err().to_string();
    assert!(error.contains("a step must be an action or an incident"), "{error}");
}

stored! {
    hosts_that_arrive_with_a_price_of_zero_count_against_a_limit_in_dollars: ["lies", "moves"],
    a_deposed_leader_does_not_end_the_refusal_of_a_new_one: ["lost disks", "leader changes"],
    a_recovered_shard_still_claims_a_cluster_whose_operator_it_doubts:
        ["lost disks", "moves", "duplicate clusters"],
    a_restore_keeps_a_finished_move: ["restores", "moves"],
    a_shard_that_lost_its_disk_does_not_take_back_a_cluster_that_it_gave_up: ["moves", "lost disks"],
    a_new_leader_does_not_end_a_move_on_a_report_that_lacks_an_unwritten_record: ["moves", "leader changes"],
    a_restore_keeps_the_quota_of_a_shard_that_had_not_received_it: ["restores"],
    a_shard_that_lost_its_disk_gets_the_loans_that_a_restored_backup_lacks:
        ["restores", "lost disks", "loans", "restored loans"],
    a_shard_that_lost_its_disk_gets_the_loans_that_a_restored_backup_lacks_2:
        ["restores", "lost disks", "loans", "restored loans"],
    a_preemption_ends_with_its_evictions_although_the_operator_has_restarted:
        ["operator restarts", "evictions"],
    a_redirect_follows_the_new_address_of_a_shard: ["moves"],
    a_lost_answer_does_not_hide_a_connected_cluster_from_the_leader: ["creates"],
    a_lost_answer_does_not_hide_a_connected_cluster_from_the_leader_2: ["creates"],
    a_deposed_leader_does_not_hide_a_connected_cluster_from_the_new_one: ["leader changes"],
    a_shard_stops_buying_for_a_cluster_that_has_moved_without_machines: ["moves"],
    a_shard_stops_buying_for_a_cluster_that_has_moved_without_machines_2: ["moves"],
    a_move_that_is_reversed_is_not_reported_as_done_too_early: ["moves"],
    a_recovery_under_a_new_leader_waits_for_the_records_of_other_shards: ["leader changes", "lost disks"],
    a_loan_counts_against_the_quota_after_both_shards_have_lost_their_disks: ["lost disks", "loans"],
    a_twin_waits_after_a_restore_from_before_the_first_assignment: ["restores", "twins"],
    a_shard_at_its_share_borrows_no_slots: ["creates"],
    a_cluster_at_its_limit_causes_no_early_reports: ["creates"],
    a_twin_of_a_silent_shard_gives_away_no_machine_domain_or_cluster: ["twins"],
    a_twin_of_a_silent_shard_gives_away_no_machine_domain_or_cluster_2: ["twins"],
    a_twin_of_a_silent_shard_gives_away_no_machine_domain_or_cluster_3: ["twins"],
    a_twin_does_not_replace_a_shard_that_was_just_sent_its_set: ["twins"],
    a_recovery_waits_for_the_shard_to_which_a_connected_cluster_is_bound: ["lost disks"],
    a_machine_whose_drain_ends_as_its_cluster_moves_keeps_an_owner: ["moves", "drains"],
    old_demand_is_dropped_when_another_shard_serves_the_cluster: ["moves"],
    a_machine_is_drained_for_another_shard_by_the_priority_of_its_present_pods: ["evictions"],
    a_new_leader_prefers_a_provisional_shard_to_a_blank_twin: ["leader changes", "twins"],
    a_node_that_empties_while_pods_wait_is_not_preempted_by_a_lower_priority: ["drains"],
    a_shard_that_lost_its_disk_gets_its_loans_back: ["loans"],
    a_machine_that_was_returned_to_its_cluster_is_not_taken_for_an_empty_one: ["lost stores"],
    a_host_that_joins_after_the_provider_has_forgotten_it_is_not_configured_again: ["lost stores"],
    a_host_that_joins_after_the_provider_has_forgotten_it_is_not_configured_again_2: ["lost stores"],
    a_host_that_joins_after_the_provider_has_forgotten_it_is_not_configured_again_3: ["lost stores"],
    a_host_that_may_have_joined_is_not_configured_again_after_a_restart_of_the_shard:
        ["shard restarts", "lost stores"],
    a_shard_that_starts_with_an_empty_list_keeps_its_quota_and_its_loans:
        ["loans", "shard restarts under wrong lists"],
    a_shard_that_starts_with_an_empty_list_keeps_its_quota_and_its_loans_2:
        ["loans", "shard restarts under wrong lists"],
    a_shard_that_starts_with_an_empty_list_keeps_its_quota_and_its_loans_3:
        ["loans", "shard restarts under wrong lists"],
    a_shard_that_starts_with_an_empty_list_keeps_its_quota_and_its_loans_4:
        ["loans", "shard restarts under wrong lists"],
    a_machine_that_is_borrowed_from_a_third_shard_goes_to_the_higher_priority_and_stays_there: ["loans"],
    a_machine_that_is_borrowed_from_a_third_shard_goes_to_the_higher_priority_and_stays_there_2: ["loans"],
    a_borrowed_host_that_may_have_joined_a_silent_cluster_is_not_returned: ["loans", "lost stores"],
    a_victim_that_a_list_omits_after_a_restart_is_not_left_cordoned: ["shard restarts under wrong lists"],
    a_victim_that_a_list_omits_after_a_restart_is_not_left_cordoned_2: ["shard restarts under wrong lists"],
    a_stale_list_does_not_return_a_lent_machine_to_its_cluster: ["loans", "wrong lists"],
    a_stale_list_does_not_return_a_lent_machine_to_its_cluster_2: ["loans", "wrong lists"],
    a_cluster_with_the_id_of_another_does_not_confirm_a_twin_shard: ["twins", "duplicate clusters"],
    a_shard_that_has_lost_its_disk_gives_up_no_quota_before_it_has_listed_its_hosts: ["lost disks"],
    machines_that_have_lost_their_priority_do_not_hide_a_victim_from_the_rebalancer: ["evictions"],
    machines_that_have_lost_their_priority_do_not_hide_a_victim_from_the_rebalancer_2: ["evictions"],
    a_host_that_may_have_joined_counts_against_the_limit_of_its_cluster: ["lost stores"],
    a_forgotten_host_with_a_terminating_pod_stays_in_its_cluster: ["lost stores"],
    a_second_cluster_does_not_take_over_an_id_while_the_list_is_empty: ["wrong lists", "duplicate clusters"],
    a_stale_list_does_not_bring_back_a_borrowed_machine_after_a_restart:
        ["loans", "shard restarts", "wrong lists"],
    a_stale_list_does_not_free_the_quota_of_a_host_that_was_returned: ["loans", "wrong lists"],
    a_machine_that_was_bound_just_before_a_restart_does_not_hide_a_forgotten_one:
        ["shard restarts", "lost stores"],
    a_machine_that_was_returned_to_its_cluster_counts_against_the_quota: ["wrong lists"],
    a_duplicate_that_connects_first_after_a_move_does_not_lock_out_a_cluster_without_working_machines:
        ["moves", "duplicate clusters"],
    a_forgotten_host_returns_to_its_cluster_when_its_loan_is_cancelled: ["loans", "lost stores"],
    a_shard_without_its_disk_may_give_away_the_quota_of_a_host_that_a_list_omits:
        ["lost disks", "wrong lists", "a List hid hosts from a shard that lost its disk"],
    a_process_that_is_accepted_again_does_not_use_a_loan_that_its_twin_returned: ["twins", "loans"],
    a_process_that_is_accepted_again_does_not_use_a_loan_that_its_twin_returned_2: ["twins", "loans"],
    a_duplicate_does_not_take_the_id_of_a_silent_cluster_that_waits_for_its_first_machine:
        ["duplicate clusters"],
    an_empty_node_may_go_while_a_pod_is_still_bound_to_a_deleted_node:
        ["interruptions", "a pod is still bound to the Node of a vanished host"],
    a_victim_that_the_provider_forgot_during_a_restart_is_not_lent_with_its_pods:
        ["shard restarts", "lost stores"],
    a_donor_that_refuses_for_one_provider_is_asked_for_its_other: ["loans"],
    a_donor_that_refuses_for_one_provider_is_asked_for_its_other_2: ["loans"],
    nothing_is_preempted_for_a_cluster_whose_machines_a_list_omits: ["wrong lists"],
    a_wrong_price_buys_no_machine_above_the_share: ["lies"],
    a_refused_process_that_restarts_leaves_its_old_domains_alone: ["twins", "raised epochs"],
    a_host_that_is_being_configured_for_a_leaving_cluster_keeps_its_quota: ["moves"],
    a_restarted_shard_cannot_count_an_unbound_host_that_lists_hide:
        ["shard restarts under wrong lists", "a List hid a host without a cluster from a restarted shard"],
    a_delayed_report_to_the_previous_leader_confirms_no_move: ["moves", "leader changes"],
    a_reconnected_cluster_gets_no_machine_for_its_outdated_demand: ["operator restarts"],
    a_machine_that_a_stale_list_shows_in_its_previous_cluster_is_not_preempted: ["wrong lists"],
    a_restarted_shard_still_claims_a_silent_cluster_whose_machines_lists_hide:
        ["shard restarts under wrong lists"],
    nothing_is_bought_for_a_cluster_whose_machine_a_get_finds_at_another_shard: ["wrong lists"],
    a_new_host_is_not_drained_because_the_ready_node_of_the_previous_one_is_empty: ["interruptions"],
    the_notice_for_a_host_does_not_apply_to_the_next_host_of_its_machine:
        ["notices", "operator restarts", "takeovers"],
    an_operator_is_not_redirected_while_a_configure_is_under_way: ["moves"],
    a_get_decides_between_two_clusters_with_a_ready_node_on_one_machine: ["wrong lists"],
    a_restored_loan_keeps_its_quota_although_lists_were_empty: ["loans", "restored loans", "wrong lists"],
    a_restarted_shard_does_not_bind_a_drained_host_whose_interruption_is_announced:
        ["shard restarts", "notices"],
    a_restarted_shard_does_not_configure_a_forgotten_host_whose_node_has_registered:
        ["shard restarts", "lost stores"],
}
