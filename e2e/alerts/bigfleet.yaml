# For `promtool test rules`: nothing fires while all is healthy, and each fault fires exactly its alerts.
rule_files: [../../deploy/helm/bigfleet/files/alerts.yaml]
tests:
  - name: healthy
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_coordinator_shards{state="dead"}', values: 0x90}
      - {series: 'bigfleet_shard_inventory_age_seconds', values: 5x90}
      - {series: 'bigfleet_shard_cycle_duration_seconds_bucket{le="1.0"}', values: 0+10x90}
      - {series: 'bigfleet_shard_cycle_duration_seconds_bucket{le="4.096"}', values: 0+10x90}
      - {series: 'bigfleet_shard_cycle_duration_seconds_bucket{le="+Inf"}', values: 0+10x90}
      - {series: 'bigfleet_shard_shortfalls', values: 0x90}
      - {series: 'bigfleet_shard_shortfalls_aged{bucket="300+"}', values: 0x90}
      - {series: 'bigfleet_shard_failure_breakers_open{operation="join"}', values: 0x90}
      - {series: 'bigfleet_shard_unreported_pods{cluster="a"}', values: 0x76 2x3 0x10}
      - {series: 'bigfleet_shard_failed_hosts', values: 0x90}
      - {series: 'bigfleet_shard_obstructed_needs{cause="policy_limit"}', values: 0x90}
      - {series: 'bigfleet_shard_policy_file_invalid', values: 0x90}
      - {series: 'bigfleet_shard_policy_unknown_clusters', values: 0x90}
      - {series: 'bigfleet_shard_superseded', values: 0x90}
      - {series: 'bigfleet_shard_recovering', values: 0x90}
      - {series: 'bigfleet_shard_refused_clusters', values: 0x90}
      - {series: 'bigfleet_shard_action_execute_outcomes_total{outcome="fenced"}', values: 0x90}
      - {series: 'bigfleet_identity_rejected_total', values: 0x90}
      - {series: 'bigfleet_shard_rollup_quarantined', values: 0x90}
      - {series: 'bigfleet_shard_rollups_rejected_total', values: 0x90}
      - {series: 'bigfleet_shard_reclaims_capped_total', values: 0x90}
      - {series: 'bigfleet_shard_actuation_paused', values: 0x90}
      - {series: 'bigfleet_shard_idle_releases_total', values: 0x90}
      - {series: 'bigfleet_shard_actions_total{kind="Provision"}', values: 0+1x90}
      - {series: 'bigfleet_shard_machines_rejected_total', values: 0x90}
      - {series: 'bigfleet_shard_inventory_machines{state="Configured",capacity_type="Spot",interruption_penalty_bucket="pinned"}', values: 0x90}
      - {series: 'bigfleet_coordinator_is_leader', values: 1x90}
      - {series: 'bigfleet_coordinator_leader_changes_total', values: 0x90}
      - {series: 'bigfleet_coordinator_apply_total{outcome="error"}', values: 0x90}
      - {series: 'bigfleet_coordinator_pending_instructions', values: 0x90}
      - {series: 'bigfleet_coordinator_snapshot_export_age_seconds', values: 60x90}
      - {series: 'bigfleet_tls_cert_not_after_seconds', values: 500000x90}
      - {series: 'bigfleet_tls_reload_total{result="failed"}', values: 0x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples: []
  - name: BigFleetShardDown
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 0x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetShardDown"}', value: 1}
  - name: BigFleetClusterDisconnected
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_cluster_dollars_per_hour{cluster="a"}', values: 10x90}
      - {series: 'bigfleet_shard_cluster_dollars_per_hour{cluster="b"}', values: 10x90}
      - {series: 'bigfleet_shard_problem{kind="cluster_disconnected",cluster="a"}', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetClusterDisconnected"}', value: 1}
  - name: BigFleetRecordsDisagree
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_problem{kind="machines_disputed",cluster="a"}', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetRecordsDisagree"}', value: 1}
  - name: BigFleetShardProblem
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_problem{kind="state_not_saved"}', values: 1x90}
      - {series: 'bigfleet_shard_problem{kind="failed_hosts"}', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetShardProblem"}', value: 1}
  - name: BigFleetShardsMissing
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_coordinator_shards{state="dead"}', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetShardsMissing"}', value: 1}
  - name: BigFleetProviderUnreachable
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_inventory_age_seconds', values: 300x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetProviderUnreachable"}', value: 1}
  - name: BigFleetProviderDown
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_provider_up{provider="a"}', values: 0x90}
      - {series: 'bigfleet_shard_provider_up{provider="b"}', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetProviderDown"}', value: 1}
  - name: BigFleetShardCycleSlow
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_cycle_duration_seconds_bucket{le="1.0"}', values: 0x90}
      - {series: 'bigfleet_shard_cycle_duration_seconds_bucket{le="4.096"}', values: 0+10x90}
      - {series: 'bigfleet_shard_cycle_duration_seconds_bucket{le="+Inf"}', values: 0+10x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetShardCycleSlow"}', value: 1}
  - name: BigFleetShardCycleStalled
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_cycle_duration_seconds_bucket{le="4.096"}', values: 0x90}
      - {series: 'bigfleet_shard_cycle_duration_seconds_bucket{le="8.192"}', values: 0+10x90}
      - {series: 'bigfleet_shard_cycle_duration_seconds_bucket{le="+Inf"}', values: 0+10x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetShardCycleStalled"}', value: 1}
          - {labels: '{alertname="BigFleetShardCycleSlow"}', value: 1}
  - name: BigFleetShortfallSustained
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_shortfalls', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetShortfallSustained"}', value: 1}
  - name: BigFleetShortfallAged
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_shortfalls_aged{bucket="300+"}', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetShortfallAged"}', value: 1}
  - name: BigFleetPodsUnreported
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_unreported_pods{cluster="a"}', values: 3x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetPodsUnreported"}', value: 1}
  - name: BigFleetMachinesKeepFailing
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_failure_breakers_open{operation="join"}', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetMachinesKeepFailing"}', value: 1}
  - name: BigFleetFailedMachines
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_failed_hosts', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetFailedMachines"}', value: 1}
  - name: BigFleetFencedMutation
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_action_execute_outcomes_total{outcome="fenced"}', values: 0+1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetFencedMutation"}', value: 1}
  - name: BigFleetIdentityRejected
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_identity_rejected_total', values: 0+1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetIdentityRejected"}', value: 1}
  - name: BigFleetRollupQuarantined
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_rollup_quarantined', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetRollupQuarantined"}', value: 1}
  - name: BigFleetRollupsRejected
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_rollups_rejected_total', values: 0+1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetRollupsRejected"}', value: 1}
  - name: BigFleetReclaimsCapped
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_reclaims_capped_total', values: 0+1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetReclaimsCapped"}', value: 1}
  - name: BigFleetActuationPaused
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_actuation_paused', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetActuationPaused"}', value: 1}
  - name: BigFleetReleaseRebuyLoop
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_idle_releases_total', values: 0+1x90}
      - {series: 'bigfleet_shard_actions_total{kind="Provision"}', values: 0+1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetReleaseRebuyLoop"}', value: 1}
  - name: BigFleetMachinesRejected
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_machines_rejected_total', values: 0+1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetMachinesRejected"}', value: 1}
  - name: BigFleetPinnedOnSpot
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_inventory_machines{state="Configured",capacity_type="Spot",interruption_penalty_bucket="pinned"}', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetPinnedOnSpot"}', value: 1}
  - name: BigFleetNoLeader
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_coordinator_is_leader', values: 0x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetNoLeader"}', value: 1}
  - name: BigFleetTermChurn
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_coordinator_leader_changes_total', values: 0+1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetTermChurn"}', value: 1}
  - name: BigFleetApplyErrors
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_coordinator_apply_total{outcome="error"}', values: 0+1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetApplyErrors"}', value: 1}
  - name: BigFleetPendingInstructionsStuck
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_coordinator_pending_instructions', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetPendingInstructionsStuck"}', value: 1}
  - name: BigFleetSnapshotExportStale
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_coordinator_snapshot_export_age_seconds', values: 2000x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetSnapshotExportStale"}', value: 1}
  - name: BigFleetCertificateExpiring
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_tls_cert_not_after_seconds', values: 80000x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetCertificateExpiring"}', value: 1}
  - name: BigFleetCertificateReloadFailed
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_tls_reload_total{result="failed"}', values: 0+1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetCertificateReloadFailed"}', value: 1}
  - name: healthy shards with standbys
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard",instance="0",pod="bigfleet-shard-0"}', values: 1x90}
      - {series: 'bigfleet_shard_leader{job="bigfleet-shard",instance="0",pod="bigfleet-shard-0"}', values: 1x90}
      - {series: 'up{job="bigfleet-shard",instance="standby-0",pod="bigfleet-shard-standby-0"}', values: 1x90}
      - {series: 'bigfleet_shard_leader{job="bigfleet-shard",instance="standby-0",pod="bigfleet-shard-standby-0"}', values: 0x90}
      - {series: 'up{job="bigfleet-shard",instance="1",pod="bigfleet-shard-1"}', values: 1x90}
      - {series: 'bigfleet_shard_leader{job="bigfleet-shard",instance="1",pod="bigfleet-shard-1"}', values: 0x90}
      - {series: 'up{job="bigfleet-shard",instance="standby-1",pod="bigfleet-shard-standby-1"}', values: 1x90}
      - {series: 'bigfleet_shard_leader{job="bigfleet-shard",instance="standby-1",pod="bigfleet-shard-standby-1"}', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples: []
  - name: BigFleetNoActiveShard
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard",instance="0",pod="bigfleet-shard-0"}', values: 1x90}
      - {series: 'bigfleet_shard_leader{job="bigfleet-shard",instance="0",pod="bigfleet-shard-0"}', values: 1x90}
      - {series: 'up{job="bigfleet-shard",instance="standby-0",pod="bigfleet-shard-standby-0"}', values: 1x90}
      - {series: 'bigfleet_shard_leader{job="bigfleet-shard",instance="standby-0",pod="bigfleet-shard-standby-0"}', values: 0x90}
      - {series: 'up{job="bigfleet-shard",instance="1",pod="bigfleet-shard-1"}', values: 1x90}
      - {series: 'bigfleet_shard_leader{job="bigfleet-shard",instance="1",pod="bigfleet-shard-1"}', values: 0x90}
      - {series: 'up{job="bigfleet-shard",instance="standby-1",pod="bigfleet-shard-standby-1"}', values: 1x90}
      - {series: 'bigfleet_shard_leader{job="bigfleet-shard",instance="standby-1",pod="bigfleet-shard-standby-1"}', values: 0x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetNoActiveShard"}', value: 1}
  - name: BigFleetStandbyMissing, with one pod down and one Pending
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard",instance="0",pod="bigfleet-shard-0"}', values: 0x90}
      - {series: 'up{job="bigfleet-shard",instance="standby-0",pod="bigfleet-shard-standby-0"}', values: 1x90}
      - {series: 'bigfleet_shard_leader{job="bigfleet-shard",instance="standby-0",pod="bigfleet-shard-standby-0"}', values: 1x90}
      - {series: 'up{job="bigfleet-shard",instance="1",pod="bigfleet-shard-1"}', values: 1x90}
      - {series: 'bigfleet_shard_leader{job="bigfleet-shard",instance="1",pod="bigfleet-shard-1"}', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetStandbyMissing"}', value: 2}
  - name: both pods of one shard are down
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard",instance="0",pod="bigfleet-shard-0"}', values: 1x90}
      - {series: 'bigfleet_shard_leader{job="bigfleet-shard",instance="0",pod="bigfleet-shard-0"}', values: 1x90}
      - {series: 'up{job="bigfleet-shard",instance="standby-0",pod="bigfleet-shard-standby-0"}', values: 1x90}
      - {series: 'bigfleet_shard_leader{job="bigfleet-shard",instance="standby-0",pod="bigfleet-shard-standby-0"}', values: 0x90}
      - {series: 'up{job="bigfleet-shard",instance="1",pod="bigfleet-shard-1"}', values: 0x90}
      - {series: 'up{job="bigfleet-shard",instance="standby-1",pod="bigfleet-shard-standby-1"}', values: 0x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetShardDown"}', value: 2}
  - name: BigFleetShardSuperseded
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_superseded', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetShardSuperseded"}', value: 1}
  - name: BigFleetShardRecovering
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_recovering', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetShardRecovering"}', value: 1}
  - name: BigFleetClustersRefused
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_refused_clusters', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetClustersRefused"}', value: 1}
  - name: BigFleetPolicyLimitReached
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_shortfalls', values: 2x90}
      - {series: 'bigfleet_shard_shortfalls_aged{bucket="300+"}', values: 2x90}
      - {series: 'bigfleet_shard_obstructed_needs{cause="policy_limit"}', values: 2x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetPolicyLimitReached"}', value: 1}
  - name: a shortfall beside those of the policy
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_shortfalls', values: 3x90}
      - {series: 'bigfleet_shard_shortfalls_aged{bucket="300+"}', values: 3x90}
      - {series: 'bigfleet_shard_obstructed_needs{cause="policy_limit"}', values: 2x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetPolicyLimitReached"}', value: 1}
          - {labels: '{alertname="BigFleetShortfallSustained"}', value: 1}
          - {labels: '{alertname="BigFleetShortfallAged"}', value: 1}
  - name: BigFleetPolicyFileInvalid
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_policy_file_invalid', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetPolicyFileInvalid"}', value: 1}
  - name: BigFleetPolicyUnknownClusters
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_policy_unknown_clusters', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetPolicyUnknownClusters"}', value: 1}
  - name: two shards that have not seen each other's cluster
    interval: 1m
    input_series:
      - {series: 'up{job="bigfleet-shard"}', values: 1x90}
      - {series: 'bigfleet_shard_policy_unknown_clusters{instance="0"}', values: 1x90}
      - {series: 'bigfleet_shard_policy_unknown_clusters{instance="1"}', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples: []
