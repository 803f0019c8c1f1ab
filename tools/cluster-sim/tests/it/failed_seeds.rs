//! Random scenarios that once failed, each named for the behaviour that it checks.

use bigfleet_cluster_sim::{Mode, property};

#[test]
fn a_new_host_is_not_linked_to_the_previous_hosts_node_after_a_restart() {
    property::check(257, Mode::Placement).unwrap();
}

#[test]
fn no_machine_is_bought_for_a_merge_that_depends_on_the_order_of_its_nodes() {
    property::check(73, Mode::Placement).unwrap();
}

#[test]
fn headroom_does_not_move_to_a_node_whose_replacement_is_already_bought() {
    property::check(893, Mode::Placement).unwrap();
}

#[test]
fn a_due_node_with_a_pod_and_its_affinity_target_is_replaced_after_a_failed_scale_down() {
    property::check(4637, Mode::Placement).unwrap();
}

#[test]
fn two_nodes_of_a_spread_workload_do_not_cancel_each_others_replacement() {
    property::check(803, Mode::Placement).unwrap();
}

#[test]
fn a_due_node_does_not_take_the_new_machine_of_another() {
    property::check(671, Mode::Placement).unwrap();
}

#[test]
fn a_refused_merge_does_not_hide_a_smaller_one() {
    property::check(401, Mode::Placement).unwrap();
}

#[test]
fn a_node_that_joined_just_before_the_shard_stopped_can_drift() {
    property::check(1052, Mode::Placement).unwrap();
}

#[test]
fn blocked_due_nodes_do_not_keep_a_recurring_job_on_an_empty_node() {
    property::check(1961, Mode::Placement).unwrap();
}

#[test]
fn a_merge_waits_for_a_disruption_budget_instead_of_being_undone() {
    property::check(3971, Mode::Placement).unwrap();
}

#[test]
fn evicted_pods_are_kept_off_booked_nodes() {
    property::check(3377, Mode::Placement).unwrap();
}

#[test]
fn a_rollout_does_not_move_pods_again_and_again() {
    property::check(2903, Mode::Placement).unwrap();
}

#[test]
fn a_due_node_whose_machine_is_coming_is_no_destination() {
    property::check(2003, Mode::Placement).unwrap();
}

#[test]
fn a_pod_with_a_volume_moves_before_others_of_its_size() {
    property::check(4304, Mode::Placement).unwrap();
}

#[test]
fn a_dead_node_does_not_mark_its_stateful_set_as_hanging() {
    property::check(5437, Mode::Placement).unwrap();
}

#[test]
fn a_retried_replacement_is_bought_in_a_zone_that_has_an_anchor() {
    property::check(5459, Mode::Placement).unwrap();
}

#[test]
fn a_node_that_joins_while_the_shard_is_down_can_drift() {
    property::check(7016, Mode::Placement).unwrap();
}

#[test]
fn an_underused_node_does_not_take_the_new_machine_of_another() {
    property::check(251, Mode::Placement).unwrap();
}

#[test]
fn a_restart_finds_the_same_layout_of_headroom() {
    property::check(69, Mode::Placement).unwrap();
}

#[test]
fn a_stateful_set_whose_pod_hangs_is_not_moved_again_once_it_has_recovered() {
    property::check(5607, Mode::Placement).unwrap();
}

#[test]
fn a_pod_that_runs_anywhere_leaves_the_scarce_room_to_a_constrained_one() {
    property::check_well_behaved(9247).unwrap();
}

#[test]
fn room_that_was_kept_for_growth_is_released_when_the_growth_ends() {
    property::check(5691, Mode::Placement).unwrap();
}

#[test]
fn nodes_whose_own_merges_were_refused_at_different_times_still_merge_together() {
    property::check(9853, Mode::Placement).unwrap();
}

#[test]
fn no_machine_is_bought_after_a_restart_for_a_pod_whose_affinity_target_cannot_get_one() {
    property::check(1918, Mode::Placement).unwrap();
}

#[test]
fn the_machines_of_a_split_hold_the_pods_wherever_the_scheduler_puts_them() {
    property::check(2275, Mode::Placement).unwrap();
}

#[test]
fn a_split_does_not_add_zones_to_a_spread() {
    property::check(317, Mode::Placement).unwrap();
}

#[test]
fn a_reused_host_whose_old_node_was_still_ready_is_waited_for() {
    property::check(779, Mode::Placement).unwrap();
}

#[test]
fn an_evacuation_that_waits_for_a_spread_does_not_cancel_another() {
    property::check(179, Mode::Placement).unwrap();
}

#[test]
fn moved_pods_do_not_push_headroom_to_a_new_machine_again_and_again() {
    property::check(2929, Mode::Placement).unwrap();
}

#[test]
fn the_machines_for_the_headroom_of_a_due_node_are_kept_until_all_have_joined() {
    property::check(3521, Mode::Placement).unwrap();
}

#[test]
fn an_evacuation_is_cancelled_when_an_earlier_pod_takes_the_room_that_a_preference_needs() {
    property::check(392, Mode::Placement).unwrap();
}

#[test]
fn two_due_nodes_do_not_keep_each_other_for_headroom() {
    property::check(2609, Mode::Placement).unwrap();
}

#[test]
fn an_empty_node_is_released_when_the_rest_of_a_due_nodes_headroom_cannot_be_bought() {
    property::check(2693, Mode::Placement).unwrap();
}

#[test]
fn a_pod_that_is_nominated_for_the_room_of_a_stuck_victim_gets_a_machine() {
    property::check(1453, Mode::Placement).unwrap();
}

#[test]
fn headroom_is_not_bought_on_machines_that_are_too_small_for_the_daemon_sets() {
    property::check(785, Mode::Placement).unwrap();
}

#[test]
fn evicted_pods_do_not_take_the_room_of_headroom_that_their_scale_down_kept() {
    property::check(1_798_785_437, Mode::Placement).unwrap();
}

#[test]
fn pods_that_exclude_each_other_by_zone_do_not_get_replacements_in_one_zone() {
    property::check(1_798_785_017, Mode::Placement).unwrap();
}

#[test]
fn an_eviction_may_pass_over_the_machine_of_a_merge_that_has_just_been_cancelled() {
    property::check(1_798_785_285, Mode::Placement).unwrap();
}

#[test]
fn a_pod_may_wait_until_both_gpu_types_have_shown_their_devices() {
    property::check(1_798_785_453, Mode::Placement).unwrap();
}

#[test]
fn a_merge_whose_pods_did_not_divide_as_planned_is_not_bought_again() {
    property::check_with_pools(1_798_785_323).unwrap();
}

#[test]
fn a_pool_that_is_deleted_before_the_next_plan_still_turns_pools_on() {
    property::check_with_pools(1_798_785_358).unwrap();
}

#[test]
fn an_unused_replacement_takes_a_recurring_job_from_the_node_that_it_replaces() {
    property::check(1_798_804_266, Mode::Placement).unwrap();
}

#[test]
fn a_node_that_is_movable_again_right_after_a_cancellation_is_proposed_again() {
    property::check(1_798_821_157, Mode::Placement).unwrap();
}

#[test]
fn a_request_is_not_provisioned_before_the_daemon_sets_of_its_new_node_have_their_room() {
    property::check(1_798_820_509, Mode::Placement).unwrap();
}

#[test]
fn an_evicted_pod_does_not_take_a_new_node_whose_volume_driver_is_still_starting() {
    property::check(1_798_815_749, Mode::Placement).unwrap();
}

#[test]
fn a_machine_that_is_too_small_for_the_daemon_sets_is_no_cheaper_replacement() {
    property::check(1_798_815_835, Mode::Placement).unwrap();
}

#[test]
fn a_merge_whose_small_machines_are_out_of_stock_gets_one_large_machine() {
    property::check(1_798_817_818, Mode::Placement).unwrap();
}

#[test]
fn the_unused_partner_of_a_first_tainted_machine_is_excused() {
    property::check(1_798_817_687, Mode::Placement).unwrap();
}

#[test]
fn a_replacement_that_is_configured_as_its_operator_returns_is_excused() {
    property::check(1_798_817_978, Mode::Placement).unwrap();
}

#[test]
fn the_wait_for_a_node_that_dies_while_it_starts_is_excused() {
    property::check(1_798_818_194, Mode::Placement).unwrap();
}

#[test]
fn the_wait_for_a_gpu_trial_in_a_failed_zone_is_excused() {
    property::check(1_798_820_045, Mode::Placement).unwrap();
}

#[test]
fn a_cheaper_machine_waits_for_a_job_that_started_while_it_joined() {
    property::check(1_798_819_189, Mode::Placement).unwrap();
}

#[test]
fn a_pod_with_a_spread_does_not_take_the_only_destination_of_one_with_a_node_selector() {
    property::check(1_798_819_752, Mode::Placement).unwrap();
}

#[test]
fn machines_that_were_bought_before_their_pool_existed_do_not_stop_purchases() {
    property::check_with_pools(1_798_820_817).unwrap();
}

#[test]
fn a_node_with_a_pod_and_its_affinity_target_gets_a_cheaper_machine_after_one_has_not_joined() {
    property::check(1_798_822_722, Mode::Placement).unwrap();
}

#[test]
fn a_gang_that_terminates_on_a_dead_node_gets_no_machine_in_another_zone() {
    property::check(1_798_823_396, Mode::Placement).unwrap();
}

#[test]
fn headroom_does_not_follow_a_job_onto_the_new_node_of_a_replacement() {
    property::check(1_798_823_673, Mode::Placement).unwrap();
}

#[test]
fn evicted_pods_do_not_take_the_room_that_the_pods_of_a_deleted_node_need() {
    property::check(1_798_824_654, Mode::Placement).unwrap();
}

#[test]
fn the_end_of_a_growth_trend_is_not_blamed_on_a_restart() {
    property::check(1_798_824_072, Mode::Placement).unwrap();
}

#[test]
fn a_pod_gets_a_machine_while_its_slow_victim_still_repels_it() {
    property::check(1_798_829_049, Mode::Placement).unwrap();
}

#[test]
fn a_spread_is_not_judged_while_a_replica_of_its_stateful_set_terminates() {
    property::check(1_798_829_885, Mode::Placement).unwrap();
}

#[test]
fn no_cheaper_machine_is_required_if_an_affinity_target_may_go_elsewhere() {
    property::check(1_798_829_953, Mode::Placement).unwrap();
}

#[test]
fn an_unused_machine_that_the_user_cordoned_counts_against_the_phase_that_bought_it() {
    property::check(1_798_854_883, Mode::Placement).unwrap();
}

#[test]
fn a_pod_waits_one_round_for_each_pool_that_learns_a_taint() {
    property::check_with_pools(1_798_854_398).unwrap();
}

#[test]
fn a_replacement_may_stay_unused_if_a_rollout_stops_its_pod_at_that_moment() {
    property::check(1_798_856_567, Mode::Placement).unwrap();
}

#[test]
fn no_pod_is_evicted_to_room_that_the_scheduler_keeps_for_a_nominated_pod() {
    property::check(1_798_856_572, Mode::Placement).unwrap();
}

#[test]
fn a_pod_takes_a_free_machine_in_another_allowed_zone_before_it_preempts() {
    property::check(1_798_856_790, Mode::Placement).unwrap();
}

#[test]
fn a_pod_does_not_wait_for_a_machine_whose_node_was_deleted_while_the_operator_was_down() {
    property::check(1_798_856_807, Mode::Placement).unwrap();
}

#[test]
fn an_evacuation_stops_before_a_later_replica_breaks_a_met_spread() {
    property::check(1_798_856_882, Mode::Placement).unwrap();
}

#[test]
fn a_met_spread_is_kept_while_a_replica_of_its_stateful_set_terminates() {
    property::check(1_798_858_288, Mode::Placement).unwrap();
}

#[test]
fn a_pod_that_is_stuck_in_termination_is_no_overhead_of_a_merge() {
    property::check(1_798_859_479, Mode::Placement).unwrap();
}

#[test]
fn no_machine_is_bought_for_the_terminating_pod_of_a_stateful_set_that_was_scaled_down() {
    property::check(1_798_859_701, Mode::Placement).unwrap();
}

#[test]
fn a_dead_node_with_only_a_stuck_pod_is_not_taken_for_joining_after_a_restart() {
    property::check(1_798_866_071, Mode::Placement).unwrap();
}

#[test]
fn a_node_that_a_recurring_job_needs_takes_the_pods_of_another() {
    property::check(1_798_866_105, Mode::Placement).unwrap();
}

#[test]
fn a_reused_node_that_died_with_pods_is_not_taken_for_joining_after_a_restart() {
    property::check(1_798_866_743, Mode::Placement).unwrap();
}

#[test]
fn a_soft_spread_stays_met_while_the_nodes_of_all_replicas_are_emptied() {
    property::check(1_798_868_025, Mode::Placement).unwrap();
}

#[test]
fn a_pod_with_a_spread_moves_before_one_whose_selector_every_node_meets() {
    property::check(1_798_870_032, Mode::Placement).unwrap();
}

#[test]
fn a_host_that_is_reused_for_another_pool_loses_the_taints_of_the_first() {
    property::check_with_pools(1_798_870_583).unwrap();
}

#[test]
fn a_due_node_whose_affinity_target_is_bound_to_its_zone_is_replaced_after_a_failure() {
    property::check(1_798_871_747, Mode::Placement).unwrap();
}

#[test]
fn no_machine_is_bought_for_scaled_down_replicas_while_another_one_moves() {
    property::check(1_798_872_386, Mode::Placement).unwrap();
}

#[test]
fn a_tainted_machine_that_never_joins_teaches_nothing() {
    property::check(1_798_872_797, Mode::Placement).unwrap();
}

#[test]
fn headroom_does_not_move_to_a_replacement_that_runs_a_job() {
    property::check(1_798_877_969, Mode::Placement).unwrap();
}

#[test]
fn a_merges_machine_may_stay_empty_while_its_node_is_offered() {
    property::check(1_798_877_981, Mode::Placement).unwrap();
}

#[test]
fn a_pod_that_is_stuck_terminating_is_no_lasting_affinity_target() {
    property::check(1_798_878_061, Mode::Placement).unwrap();
}

#[test]
fn an_adopted_machine_counts_against_its_pool_after_its_node_is_deleted() {
    property::check_with_pools(1_798_878_723).unwrap();
}

#[test]
fn a_pod_that_prefers_to_be_alone_is_not_moved_to_a_terminating_replica() {
    property::check(1_798_879_971, Mode::Placement).unwrap();
}

#[test]
fn a_pod_that_another_workload_avoids_moves_before_free_pods_of_its_size() {
    property::check(1_798_907_856, Mode::Placement).unwrap();
}

#[test]
fn a_budget_that_shrinks_withdraws_the_last_offer_and_not_the_proposed_one() {
    property::check(1_798_907_865, Mode::Placement).unwrap();
}

#[test]
fn no_machine_is_bought_for_a_stateful_pod_whose_spread_waits_for_a_full_zone() {
    property::check(1_798_909_167, Mode::Placement).unwrap();
}

#[test]
fn a_crashing_replacement_that_is_scaled_away_does_not_allow_more_evictions_at_once() {
    property::check(1_798_909_700, Mode::Placement).unwrap();
}

#[test]
fn an_evicted_pod_does_not_take_the_headroom_on_a_node_that_is_in_use() {
    property::check(1_798_910_073, Mode::Placement).unwrap();
}

#[test]
fn a_small_pod_with_a_device_does_not_take_the_only_room_for_a_large_pod() {
    property::check(1_798_912_097, Mode::Placement).unwrap();
}

#[test]
fn a_pod_with_affinity_that_fits_on_existing_nodes_does_not_restrict_the_zone_of_a_replacement() {
    property::check(1_798_915_652, Mode::Placement).unwrap();
}

#[test]
fn a_replica_in_a_sold_out_zone_does_not_use_up_the_only_try_of_its_workload() {
    property::check(1_798_945_416, Mode::Placement).unwrap();
}
