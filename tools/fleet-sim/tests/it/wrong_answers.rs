//! Drills in which the provider's answers are wrong, or two clusters have one id.

use bigfleet_fleet_sim::Drill;

use crate::drills::passes;

fn pass<const N: usize>(seeds: [u64; N]) {
    seeds.into_iter().for_each(|seed| drop(passes(&Drill::random(seed))));
}

#[test]
fn the_guarantees_hold_on_random_drills_with_every_kind_of_wrong_answer() {
    let outcomes = [4, 55, 378].map(|seed| passes(&Drill::random(seed)));
    for name in ["lies", "lost stores", "duplicate clusters", "interruptions"] {
        assert!(outcomes.iter().any(|outcome| outcome.counts.contains_key(name)), "no seed has {name}");
    }
}

#[test]
fn a_machine_that_was_returned_to_its_cluster_is_not_taken_for_an_empty_one() {
    pass([25]);
}

#[test]
fn a_host_that_joins_after_the_provider_has_forgotten_it_is_not_configured_again() {
    pass([9, 264, 1407]);
}

#[test]
fn a_host_that_may_have_joined_is_not_configured_again_after_a_restart_of_the_shard() {
    pass([1_798_804_814]);
}

#[test]
fn a_shard_that_starts_with_an_empty_list_keeps_its_quota_and_its_loans() {
    pass([257, 392, 873, 2288]);
}

#[test]
fn a_machine_that_is_borrowed_from_a_third_shard_goes_to_the_higher_priority_and_stays_there() {
    pass([308, 3282]);
}

#[test]
fn a_borrowed_host_that_may_have_joined_a_silent_cluster_is_not_returned() {
    pass([3138]);
}

#[test]
fn a_victim_that_a_list_omits_after_a_restart_is_not_left_cordoned() {
    pass([1227, 3144]);
}

#[test]
fn a_stale_list_does_not_return_a_lent_machine_to_its_cluster() {
    pass([3576, 2211]);
}

#[test]
fn a_cluster_with_the_id_of_another_does_not_confirm_a_twin_shard() {
    pass([3016]);
}

#[test]
fn a_shard_that_has_lost_its_disk_gives_up_no_quota_before_it_has_listed_its_hosts() {
    pass([1998]);
}

#[test]
fn machines_that_have_lost_their_priority_do_not_hide_a_victim_from_the_rebalancer() {
    pass([1_798_806_344, 1_798_809_259]);
}

#[test]
fn a_host_that_may_have_joined_counts_against_the_limit_of_its_cluster() {
    pass([1_798_809_100]);
}

#[test]
fn a_forgotten_host_with_a_terminating_pod_stays_in_its_cluster() {
    pass([1_798_809_048]);
}

#[test]
fn a_second_cluster_does_not_take_over_an_id_while_the_list_is_empty() {
    pass([1_798_813_644]);
}

#[test]
fn a_stale_list_does_not_bring_back_a_borrowed_machine_after_a_restart() {
    pass([1_798_814_404]);
}

#[test]
fn a_stale_list_does_not_free_the_quota_of_a_host_that_was_returned() {
    pass([1_798_811_832]);
}

#[test]
fn a_machine_that_was_bound_just_before_a_restart_does_not_hide_a_forgotten_one() {
    pass([1_798_831_605]);
}

#[test]
fn a_machine_that_was_returned_to_its_cluster_counts_against_the_quota() {
    pass([1_798_834_504]);
}

#[test]
fn a_duplicate_that_connects_first_after_a_move_does_not_lock_out_a_cluster_without_working_machines() {
    pass([1_798_863_260]);
}

#[test]
fn a_forgotten_host_returns_to_its_cluster_when_its_loan_is_cancelled() {
    pass([1_798_866_088]);
}

#[test]
fn a_shard_without_its_disk_may_give_away_the_quota_of_a_host_that_a_list_omits() {
    pass([1_798_866_377]);
}

#[test]
fn a_process_that_is_accepted_again_does_not_use_a_loan_that_its_twin_returned() {
    pass([1_798_867_932, 1_798_868_046]);
}

#[test]
fn a_duplicate_does_not_take_the_id_of_a_silent_cluster_that_waits_for_its_first_machine() {
    pass([1_700_002_595]);
}

#[test]
fn a_restore_may_give_a_shard_without_its_disk_less_quota_than_it_uses() {
    pass([1_798_868_612]);
}

#[test]
fn an_empty_node_may_go_while_a_pod_is_still_bound_to_a_deleted_node() {
    pass([1_700_001_385]);
}

#[test]
fn a_victim_that_the_provider_forgot_during_a_restart_is_not_lent_with_its_pods() {
    pass([1_700_003_710]);
}

#[test]
fn a_donor_that_refuses_for_one_provider_is_asked_for_its_other() {
    pass([1_700_001_849, 1_798_868_451]);
}

#[test]
fn nothing_is_preempted_for_a_cluster_whose_machines_a_list_omits() {
    pass([1_798_873_675]);
}

#[test]
fn a_replacement_for_a_wrong_price_may_pass_the_share_by_one_machine() {
    pass([1_798_877_752]);
}

#[test]
fn a_refused_process_that_restarts_leaves_its_old_domains_alone() {
    pass([1_798_878_534]);
}

#[test]
fn a_host_that_is_being_configured_for_a_leaving_cluster_keeps_its_quota() {
    pass([1_798_880_596]);
}

#[test]
fn a_restarted_shard_cannot_count_an_unbound_host_that_lists_hide() {
    pass([1_798_888_965]);
}

#[test]
fn a_delayed_report_to_the_previous_leader_confirms_no_move() {
    pass([1_798_909_239]);
}

#[test]
fn a_reconnected_cluster_gets_no_machine_for_its_outdated_demand() {
    pass([1_798_914_552]);
}

#[test]
fn a_machine_that_a_stale_list_shows_in_its_previous_cluster_is_not_preempted() {
    pass([1_798_915_583]);
}

#[test]
fn a_restarted_shard_still_claims_a_silent_cluster_whose_machines_lists_hide() {
    pass([1_798_929_905]);
}

#[test]
fn nothing_is_bought_for_a_cluster_whose_machine_a_get_finds_at_another_shard() {
    pass([1_798_930_136]);
}

#[test]
fn a_new_host_is_not_drained_because_the_ready_node_of_the_previous_one_is_empty() {
    pass([1_798_930_505]);
}

#[test]
fn an_operator_is_not_redirected_while_a_configure_is_under_way() {
    pass([1_798_945_340]);
}

#[test]
fn a_get_decides_between_two_clusters_with_a_ready_node_on_one_machine() {
    pass([1_798_945_863]);
}

#[test]
fn a_restored_loan_keeps_its_quota_although_lists_were_empty() {
    pass([1_798_964_405]);
}

#[test]
fn a_restarted_shard_does_not_bind_a_drained_host_whose_interruption_is_announced() {
    pass([1_798_966_414]);
}

#[test]
fn a_restarted_shard_does_not_configure_a_forgotten_host_whose_node_has_registered() {
    pass([1_798_967_675]);
}
