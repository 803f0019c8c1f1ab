//! Scenarios that once failed. Each is stored in `tests/scenarios`, in a file named for the behaviour that it checks.

use std::collections::BTreeSet;

use bigfleet_cluster_sim::property;

macro_rules! scenarios {
    ($($name:ident,)*) => {
        const NAMES: &[&str] = &[$(stringify!($name)),*];
        $(
            #[test]
            fn $name() {
                play(include_str!(concat!("../scenarios/", stringify!($name), ".yaml")));
            }
        )*
    };
}

fn play(scenario: &str) {
    // Tracing is slow. It is needed only to show a failure, or if the scenario expects a line of the timeline.
    if property::replay(scenario, false).is_err()
        && let Err(report) = property::replay(scenario, true)
    {
        panic!("{report}");
    }
}

#[test]
fn every_stored_scenario_has_a_test() {
    let files = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scenarios")).unwrap();
    let stored = BTreeSet::from_iter(files.map(|file| file.unwrap().file_name().into_string().unwrap()));
    assert_eq!(stored, NAMES.iter().map(|name| format!("{name}.yaml")).collect());
}

scenarios! {
    a_reconnect_does_not_hide_that_the_node_of_a_joining_machine_was_deleted,
    a_machine_whose_pool_nobody_knows_counts_against_the_limits,
    unused_machines_take_the_pods_of_one_node_if_a_set_that_gains_more_does_not_fit,
    after_a_failure_pods_with_affinity_get_a_machine_in_the_only_zone_that_fits_their_target,
    headroom_moves_to_a_node_that_stays_for_the_minimum_of_its_pool,
    a_replacement_does_not_pass_a_limit_while_the_pods_that_it_holds_back_try_another_pool,
    pods_need_not_move_to_an_empty_due_node_of_a_pools_minimum,
    a_replacement_is_withdrawn_when_its_pool_is_deleted,
    evicted_pods_do_not_take_the_room_for_the_successor_of_an_interrupted_pod,
    a_cancelled_reclaim_does_not_uncordon_an_interrupted_node,
    a_replacement_with_an_unknown_taint_is_no_reason_to_give_up_a_preference,
    a_pod_leaves_a_zone_in_which_the_provider_gave_up_on_a_boot,
    a_drain_onto_nodes_with_headroom_keeps_its_destinations,
    two_nodes_of_a_spread_workload_do_not_cancel_each_others_replacement,
    a_due_node_does_not_take_the_new_machine_of_another,
    a_node_that_joined_just_before_the_shard_stopped_can_drift,
    a_merge_waits_for_a_disruption_budget_instead_of_being_undone,
    a_rollout_does_not_move_pods_again_and_again,
    a_due_node_whose_machine_is_coming_is_no_destination,
    a_pod_with_a_volume_moves_before_others_of_its_size,
    a_node_that_joins_while_the_shard_is_down_can_drift,
    a_restart_finds_the_same_layout_of_headroom,
    a_pod_that_runs_anywhere_leaves_the_scarce_room_to_a_constrained_one,
    room_that_was_kept_for_growth_is_released_when_the_growth_ends,
    nodes_whose_own_merges_were_refused_at_different_times_still_merge_together,
    no_machine_is_bought_after_a_restart_for_a_pod_whose_affinity_target_cannot_get_one,
    the_machines_of_a_split_hold_the_pods_wherever_the_scheduler_puts_them,
    a_split_does_not_add_zones_to_a_spread,
    a_reused_host_whose_old_node_was_still_ready_is_waited_for,
    an_evacuation_that_waits_for_a_spread_does_not_cancel_another,
    moved_pods_do_not_push_headroom_to_a_new_machine_again_and_again,
    the_machines_for_the_headroom_of_a_due_node_are_kept_until_all_have_joined,
    two_due_nodes_do_not_keep_each_other_for_headroom,
    an_empty_node_is_released_when_the_rest_of_a_due_nodes_headroom_cannot_be_bought,
    a_pod_that_is_nominated_for_the_room_of_a_stuck_victim_gets_a_machine,
    headroom_is_not_bought_on_machines_that_are_too_small_for_the_daemon_sets,
    evicted_pods_do_not_take_the_room_of_headroom_that_their_scale_down_kept,
    pods_that_exclude_each_other_by_zone_do_not_get_replacements_in_one_zone,
    a_pool_that_is_deleted_before_the_next_plan_still_turns_pools_on,
    an_unused_replacement_takes_a_recurring_job_from_the_node_that_it_replaces,
    a_node_that_is_movable_again_right_after_a_cancellation_is_proposed_again,
    a_request_is_not_provisioned_before_the_daemon_sets_of_its_new_node_have_their_room,
    an_evicted_pod_does_not_take_a_new_node_whose_volume_driver_is_still_starting,
    a_machine_that_is_too_small_for_the_daemon_sets_is_no_cheaper_replacement,
    a_merge_whose_small_machines_are_out_of_stock_gets_one_large_machine,
    the_wait_for_a_node_that_dies_while_it_starts_is_excused,
    the_wait_for_a_gpu_trial_in_a_failed_zone_is_excused,
    a_cheaper_machine_waits_for_a_job_that_started_while_it_joined,
    a_pod_with_a_spread_does_not_take_the_only_destination_of_one_with_a_node_selector,
    machines_that_were_bought_before_their_pool_existed_do_not_stop_purchases,
    a_node_with_a_pod_and_its_affinity_target_gets_a_cheaper_machine_after_one_has_not_joined,
    a_gang_that_terminates_on_a_dead_node_gets_no_machine_in_another_zone,
    evicted_pods_do_not_take_the_room_that_the_pods_of_a_deleted_node_need,
    the_end_of_a_growth_trend_is_not_blamed_on_a_restart,
    a_pod_gets_a_machine_while_its_slow_victim_still_repels_it,
    a_spread_is_not_judged_while_a_replica_of_its_stateful_set_terminates,
    an_unused_machine_that_the_user_cordoned_counts_against_the_phase_that_bought_it,
    a_pod_waits_one_round_for_each_pool_that_learns_a_taint,
    no_pod_is_evicted_to_room_that_the_scheduler_keeps_for_a_nominated_pod,
    a_pod_takes_a_free_machine_in_another_allowed_zone_before_it_preempts,
    a_pod_does_not_wait_for_a_machine_whose_node_was_deleted_while_the_operator_was_down,
    an_evacuation_stops_before_a_later_replica_breaks_a_met_spread,
    a_met_spread_is_kept_while_a_replica_of_its_stateful_set_terminates,
    a_pod_that_is_stuck_in_termination_is_no_overhead_of_a_merge,
    no_machine_is_bought_for_the_terminating_pod_of_a_stateful_set_that_was_scaled_down,
    a_dead_node_with_only_a_stuck_pod_is_not_taken_for_joining_after_a_restart,
    a_node_that_a_recurring_job_needs_takes_the_pods_of_another,
    a_reused_node_that_died_with_pods_is_not_taken_for_joining_after_a_restart,
    a_soft_spread_stays_met_while_the_nodes_of_all_replicas_are_emptied,
    a_pod_with_a_spread_moves_before_one_whose_selector_every_node_meets,
    a_host_that_is_reused_for_another_pool_loses_the_taints_of_the_first,
    a_due_node_whose_affinity_target_is_bound_to_its_zone_is_replaced_after_a_failure,
    no_machine_is_bought_for_scaled_down_replicas_while_another_one_moves,
    a_tainted_machine_that_never_joins_teaches_nothing,
    headroom_does_not_move_to_a_replacement_that_runs_a_job,
    a_pod_that_is_stuck_terminating_is_no_lasting_affinity_target,
    an_adopted_machine_counts_against_its_pool_after_its_node_is_deleted,
    a_pod_that_prefers_to_be_alone_is_not_moved_to_a_terminating_replica,
    a_pod_that_another_workload_avoids_moves_before_free_pods_of_its_size,
    a_budget_that_shrinks_withdraws_the_last_offer_and_not_the_proposed_one,
    no_machine_is_bought_for_a_stateful_pod_whose_spread_waits_for_a_full_zone,
    a_crashing_replacement_that_is_scaled_away_does_not_allow_more_evictions_at_once,
    an_evicted_pod_does_not_take_the_headroom_on_a_node_that_is_in_use,
    a_small_pod_with_a_device_does_not_take_the_only_room_for_a_large_pod,
    a_pod_with_affinity_that_fits_on_existing_nodes_does_not_restrict_the_zone_of_a_replacement,
    a_replica_in_a_sold_out_zone_does_not_use_up_the_only_try_of_its_workload,
    a_node_that_a_spread_over_hosts_keeps_is_not_counted_as_excused_waste,
    a_misspelt_requirement_does_not_take_a_pool_below_its_minimum,
    the_pods_of_a_preempted_single_use_machine_are_demand_until_its_host_ends,
    a_tainted_machine_from_before_a_drift_does_not_use_up_a_round,
    a_pod_with_a_spread_over_zones_moves_before_one_with_a_spread_over_hosts,
    a_preference_that_an_eviction_has_met_does_not_cancel_the_drain_beside_another_workload,
    no_second_replica_is_evicted_while_a_quota_refuses_the_successor_of_the_first,
    pods_move_to_an_empty_node_that_its_pools_minimum_keeps,
    a_stuck_stateful_pod_does_not_block_the_replacement_of_its_own_node,
    headroom_moves_to_cheaper_machines_only_if_all_of_them_can_be_bought,
    no_cheaper_machine_is_bought_while_a_node_with_room_is_being_uncordoned,
    a_rollout_ends_although_a_recurring_job_finds_every_node_tainted,
    a_pod_whose_pools_were_full_until_late_in_an_outage_may_still_wait_at_its_end,
    a_drain_stops_when_its_pods_would_only_move_to_an_empty_node_of_the_same_cost,
    a_tiny_cron_job_beside_a_protected_pod_keeps_no_other_node,
    a_pod_whose_machine_is_in_a_failing_zone_gets_one_elsewhere_as_soon_as_there_is_one,
    a_moved_pod_may_move_again_after_an_hour_although_a_rollout_is_stalled,
    nothing_is_bought_for_affinity_to_a_terminating_pod,
    a_node_stays_for_the_pod_that_preempts_its_last_pod,
    a_protected_node_serves_as_the_minimum_of_a_pool_that_can_buy_nothing,
}
