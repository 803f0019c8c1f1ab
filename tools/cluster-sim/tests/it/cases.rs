//! The case files that also run on a real control plane, with default settings.

use std::collections::BTreeSet;
use std::path::PathBuf;

use bigfleet_cluster_sim::{Case, mix};

/// Each case is played with this many different sets of delays.
const SEEDS: u64 = 3;

fn directory() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../e2e/cases")
}

fn play(text: &str, seeds: u64) -> anyhow::Result<()> {
    let case = Case::parse(text)?;
    (0..seeds).try_for_each(|seed| case.play(seed))
}

macro_rules! cases {
    ($($name:ident)*) => {
        const NAMES: &[&str] = &[$(stringify!($name)),*];
        $(
            #[test]
            fn $name() -> anyhow::Result<()> {
                let file = directory().join(stringify!($name).replace('_', "-") + ".yaml");
                play(&std::fs::read_to_string(file)?, SEEDS)
            }
        )*
    };
}

cases! {
    adoption
    adoption_with_selector
    affinity_greater_than
    affinity_other_app
    anti_affinity
    anti_affinity_shrink
    arch_selector
    atomic_request
    attach_limit
    budget_everywhere
    budget_of_zero
    budget_single_replica
    busy_not_empty
    capacity_type
    consolidation
    daemonset_added
    daemonset_limit_range
    daemonset_overhead
    daemonset_per_size
    daemonset_preempts
    daemonset_shutdown
    dead_kubelet
    describe_pod
    do_not_disrupt
    dra_claim
    dra_devices
    drift
    drift_past_blocked_node
    drift_to_unusable_nodes
    expiry
    expiry_job_stream
    finished_job
    fragmentation
    gang_grows
    gang_mixed
    gap_fillers
    gpu_inherited
    headroom
    large_node_split
    long_grace
    many_nodes_lost
    many_small_profiles
    merge_while_joining
    minute_cronjob
    move_by_rollout
    or_terms
    os_selector
    oversized_pod
    pinned_pod
    placeholder_preempted
    pool_minimum
    pools
    preferred_pool
    quota_blocks_replacement
    replace_on_request
    replicas_on_one_node
    requestless
    resized_in_place
    restart_during_replacement
    rollout_surge
    singleton_flapping
    small_nodes_merge
    soft_spread_shrink
    spot_interruption
    startup_taint
    steering
    stuck_terminating
    taint_removed
    tainted_pool
    team_pool
    tolerant_pod_on_booting_node
    tolerates_everything
    unbound_claim
    undeclared_node
    unhealthy_condition
    unready_under_budget
    workflow_step
    zonal_volume
    zone_outage
    zone_spread
}

#[test]
fn every_case_file_has_a_test() {
    let files = std::fs::read_dir(directory()).unwrap().map(|entry| entry.unwrap().file_name());
    let files: BTreeSet<String> =
        files.filter_map(|file| Some(file.to_str()?.strip_suffix(".yaml")?.replace('-', "_"))).collect();
    assert_eq!(files, NAMES.iter().map(|name| (*name).to_owned()).collect());
}

#[test]
fn generated_mixes_pass() {
    for seed in 0..20 {
        play(&mix::case_file(seed).unwrap(), 1).unwrap_or_else(|error| panic!("{error:#}\nin mix {seed}"));
    }
}
