groups:
  - name: bigfleet
    rules:
      # A shard and its standby have the same ordinal. While one of them is active, the shard is not down.
      - alert: BigFleetShardDown
        expr: >-
          up{job="bigfleet-shard"} == 0
          unless on (job, instance) (label_replace(up{job="bigfleet-shard"}, "ordinal", "$1", "pod", ".*-([0-9]+)")
          and on (namespace, ordinal) label_replace(bigfleet_shard_leader{pod!=""}, "ordinal", "$1", "pod", ".*-([0-9]+)") == 1)
          or absent(up{job="bigfleet-shard"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "A shard is down"
          runbook_url: docs/runbooks.md#bigfleetsharddown
      - alert: BigFleetNoActiveShard
        expr: >-
          max by (job, namespace, ordinal) (label_replace(bigfleet_shard_leader, "ordinal", "$1", "pod", ".*-([0-9]+)")) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "A shard has a standby, but no active process"
          runbook_url: docs/runbooks.md#bigfleetnoactiveshard
      - alert: BigFleetStandbyMissing
        expr: >-
          count by (job, namespace, ordinal) (label_replace(bigfleet_shard_leader, "ordinal", "$1", "pod", ".*-([0-9]+)")) == 1
          and max by (job, namespace, ordinal) (label_replace(bigfleet_shard_leader, "ordinal", "$1", "pod", ".*-([0-9]+)")) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A shard runs without its standby"
          runbook_url: docs/runbooks.md#bigfleetstandbymissing
      - alert: BigFleetShardSuperseded
        expr: >-
          bigfleet_shard_superseded == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Another process has taken a shard's id, and this one does nothing"
          runbook_url: docs/runbooks.md#bigfleetshardsuperseded
      - alert: BigFleetShardRecovering
        expr: >-
          bigfleet_shard_recovering == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A shard has no stored assignments, and waits for the coordinator"
          runbook_url: docs/runbooks.md#bigfleetshardrecovering
      - alert: BigFleetClustersRefused
        expr: >-
          bigfleet_shard_refused_clusters > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A shard refuses clusters that belong to another shard"
          runbook_url: docs/runbooks.md#bigfleetclustersrefused
      - alert: BigFleetShardsMissing
        expr: >-
          sum by (job) (bigfleet_coordinator_shards{state=~"suspect|dead"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A shard does not report to the coordinator"
          runbook_url: docs/runbooks.md#bigfleetshardsmissing
      # The next three show the shard's own health rules, as `ctl doctor` and the dashboard do.
      - alert: BigFleetClusterDisconnected
        expr: >-
          bigfleet_shard_cluster_dollars_per_hour
          and on (job, instance, cluster) bigfleet_shard_problem{kind="cluster_disconnected"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'The cluster {{ $labels.cluster }} has no operator, and its machines cost {{ $value | printf "%.2f" }} dollars an hour'
          runbook_url: docs/runbooks.md#bigfleetclusterdisconnected
      - alert: BigFleetRecordsDisagree
        expr: >-
          bigfleet_shard_problem{kind=~"duplicate_cluster|machines_disputed|nodes_unaccounted|hosts_held|hosts_unlisted"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A shard, its provider and its clusters disagree: {{ $labels.kind }}"
          runbook_url: docs/runbooks.md#bigfleetrecordsdisagree
      - alert: BigFleetShardProblem
        expr: >-
          bigfleet_shard_problem{kind!~"cluster_disconnected|duplicate_cluster|machines_disputed|nodes_unaccounted|hosts_held|hosts_unlisted|failed_hosts|provider_simulated"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A shard reports a problem: {{ $labels.kind }}"
          runbook_url: docs/runbooks.md#bigfleetshardproblem
      - alert: BigFleetProviderUnreachable
        expr: >-
          bigfleet_shard_inventory_age_seconds > 120
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A shard gets no List from its provider"
          runbook_url: docs/runbooks.md#bigfleetproviderunreachable
      - alert: BigFleetProviderDown
        expr: >-
          bigfleet_shard_provider_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A shard cannot use one of its providers"
          runbook_url: docs/runbooks.md#bigfleetproviderdown
      - alert: BigFleetShardCycleSlow
        expr: >-
          histogram_quantile(0.99, sum by (le, job, instance) (rate(bigfleet_shard_cycle_duration_seconds_bucket[10m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Decision cycles take over a second"
          runbook_url: docs/runbooks.md#bigfleetshardcycleslow
      - alert: BigFleetShardCycleStalled
        expr: >-
          histogram_quantile(0.99, sum by (le, job, instance) (rate(bigfleet_shard_cycle_duration_seconds_bucket[10m]))) > 5
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Decision cycles take over five seconds"
          runbook_url: docs/runbooks.md#bigfleetshardcyclestalled
      # The two shortfall alerts leave to BigFleetPolicyLimitReached what the policy accounts for.
      - alert: BigFleetShortfallSustained
        expr: >-
          bigfleet_shard_shortfalls > 0
          unless on (job, instance) bigfleet_shard_shortfalls <= on (job, instance) bigfleet_shard_obstructed_needs{cause="policy_limit"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Demand is not met"
          runbook_url: docs/runbooks.md#bigfleetshortfallsustained
      - alert: BigFleetShortfallAged
        expr: >-
          sum by (job, instance) (bigfleet_shard_shortfalls_aged{bucket=~"60-299|300\\+"}) > 0
          unless on (job, instance) sum by (job, instance) (bigfleet_shard_shortfalls_aged{bucket=~"60-299|300\\+"})
          <= on (job, instance) bigfleet_shard_obstructed_needs{cause="policy_limit"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Demand has been unmet for 60 cycle intervals"
          runbook_url: docs/runbooks.md#bigfleetshortfallaged
      - alert: BigFleetPolicyLimitReached
        expr: >-
          bigfleet_shard_obstructed_needs{cause="policy_limit"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A limit of the fleet policy holds back demand"
          runbook_url: docs/runbooks.md#bigfleetpolicylimitreached
      - alert: BigFleetPolicyFileInvalid
        expr: >-
          bigfleet_shard_policy_file_invalid == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The policy file is invalid, and the last valid policy stays in force"
          runbook_url: docs/runbooks.md#bigfleetpolicyfileinvalid
      # With several shards, each also counts the clusters of the others, so even the minimum proves nothing.
      - alert: BigFleetPolicyUnknownClusters
        expr: >-
          min by (job, namespace) (bigfleet_shard_policy_unknown_clusters) > 0
          and count by (job, namespace) (bigfleet_shard_policy_unknown_clusters) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The policy names a cluster that has not connected"
          runbook_url: docs/runbooks.md#bigfleetpolicyunknownclusters
      - alert: BigFleetPodsUnreported
        expr: >-
          bigfleet_shard_unreported_pods > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Pods of the cluster {{ $labels.cluster }} are Pending, and nothing requests machines for them"
          runbook_url: docs/runbooks.md#bigfleetpodsunreported
      - alert: BigFleetMachinesKeepFailing
        expr: >-
          bigfleet_shard_failure_breakers_open > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Machines keep failing to be created, to join or to drain"
          runbook_url: docs/runbooks.md#bigfleetmachineskeepfailing
      - alert: BigFleetFailedMachines
        expr: >-
          bigfleet_shard_failed_hosts > 0
          or bigfleet_shard_machines_awaiting_repair > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Failed machines hold hosts, which may be billed"
          runbook_url: docs/runbooks.md#bigfleetfailedmachines
      - alert: BigFleetFencedMutation
        expr: >-
          increase(bigfleet_shard_action_execute_outcomes_total{outcome="fenced"}[10m]) > 0
          or bigfleet_shard_self_fenced == 1
        labels: {severity: critical}
        annotations:
          summary: "The provider has fenced a shard"
          runbook_url: docs/runbooks.md#bigfleetfencedmutation
      - alert: BigFleetIdentityRejected
        expr: >-
          increase(bigfleet_identity_rejected_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "A call was refused because of its certificate"
          runbook_url: docs/runbooks.md#bigfleetidentityrejected
      - alert: BigFleetRollupQuarantined
        expr: >-
          bigfleet_shard_rollup_quarantined > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A cluster's demand has dropped to nearly nothing, and is held"
          runbook_url: docs/runbooks.md#bigfleetrollupquarantined
      - alert: BigFleetRollupsRejected
        expr: >-
          increase(bigfleet_shard_rollups_rejected_total[10m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A cluster's roll-ups are refused"
          runbook_url: docs/runbooks.md#bigfleetrollupsrejected
      - alert: BigFleetReclaimsCapped
        expr: >-
          increase(bigfleet_shard_reclaims_capped_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A large scale-down is being slowed"
          runbook_url: docs/runbooks.md#bigfleetreclaimscapped
      - alert: BigFleetActuationPaused
        expr: >-
          bigfleet_shard_actuation_paused == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "A shard has been paused for an hour"
          runbook_url: docs/runbooks.md#bigfleetactuationpaused
      - alert: BigFleetReleaseRebuyLoop
        expr: >-
          increase(bigfleet_shard_idle_releases_total[15m]) > 10 and on (job, instance) increase(bigfleet_shard_actions_total{kind="Provision"}[15m]) > 10
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "Machines are released and bought at the same time"
          runbook_url: docs/runbooks.md#bigfleetreleaserebuyloop
      - alert: BigFleetMachinesRejected
        expr: >-
          increase(bigfleet_shard_machines_rejected_total[10m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The provider sends invalid machine records"
          runbook_url: docs/runbooks.md#bigfleetmachinesrejected
      - alert: BigFleetPinnedOnSpot
        expr: >-
          bigfleet_shard_inventory_machines{state="Configured", capacity_type="Spot", interruption_penalty_bucket="pinned"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Pinned workloads run on spot machines"
          runbook_url: docs/runbooks.md#bigfleetpinnedonspot
      - alert: BigFleetNoLeader
        expr: >-
          sum by (job) (bigfleet_coordinator_is_leader) == 0
          or max by (job) (up{job="bigfleet-coordinator"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The coordinator has no leader"
          runbook_url: docs/runbooks.md#bigfleetnoleader
      - alert: BigFleetTermChurn
        expr: >-
          max by (job) (increase(bigfleet_coordinator_leader_changes_total[10m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "The coordinator's leader keeps changing"
          runbook_url: docs/runbooks.md#bigfleettermchurn
      - alert: BigFleetApplyErrors
        expr: >-
          sum by (job) (rate(bigfleet_coordinator_apply_total{outcome="error"}[10m])) > 0.001 * sum by (job) (rate(bigfleet_coordinator_apply_total[10m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The coordinator fails to commit commands"
          runbook_url: docs/runbooks.md#bigfleetapplyerrors
      - alert: BigFleetPendingInstructionsStuck
        expr: >-
          bigfleet_coordinator_pending_instructions > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A shard does not carry out an instruction"
          runbook_url: docs/runbooks.md#bigfleetpendinginstructionsstuck
      - alert: BigFleetSnapshotExportStale
        expr: >-
          bigfleet_coordinator_snapshot_export_age_seconds > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The coordinator's backup is over 15 minutes old"
          runbook_url: docs/runbooks.md#bigfleetsnapshotexportstale
      - alert: BigFleetCertificateExpiring
        expr: >-
          bigfleet_tls_cert_not_after_seconds{job!="bigfleet-operator"} - time() < 86400
          or (bigfleet_tls_cert_not_after_seconds{job!="bigfleet-operator"} - time() < 14 * 86400 and bigfleet_tls_cert_not_after_seconds offset 7d == bigfleet_tls_cert_not_after_seconds)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A certificate expires soon"
          runbook_url: docs/runbooks.md#bigfleetcertificateexpiring
      - alert: BigFleetCertificateReloadFailed
        expr: >-
          increase(bigfleet_tls_reload_total{result="failed"}[30m]) > 0
          unless ignoring (result) increase(bigfleet_tls_reload_total{result="ok"}[30m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Changed TLS files cannot be used"
          runbook_url: docs/runbooks.md#bigfleetcertificatereloadfailed
