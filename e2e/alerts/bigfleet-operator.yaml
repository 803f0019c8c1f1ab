# For `promtool test rules`: nothing fires while all is healthy, and each fault fires exactly its alerts.
rule_files: [../../deploy/helm/bigfleet-operator/files/alerts.yaml]
tests:
  - name: healthy
    interval: 1m
    input_series:
      - {series: 'bigfleet_operator_session_up', values: 1x90}
      - {series: 'bigfleet_operator_session_reconnects_total', values: 0x90}
      - {series: 'bigfleet_operator_outbox_dropped_total', values: 0x90}
      - {series: 'bigfleet_operator_acknowledge_duration_seconds_bucket{le="10.24"}', values: 0+10x90}
      - {series: 'bigfleet_operator_acknowledge_duration_seconds_bucket{le="20.48"}', values: 0+10x90}
      - {series: 'bigfleet_operator_acknowledge_duration_seconds_bucket{le="+Inf"}', values: 0+10x90}
      - {series: 'bigfleet_operator_rollup_duration_seconds_bucket{le="0.512"}', values: 0+10x90}
      - {series: 'bigfleet_operator_rollup_duration_seconds_bucket{le="2.048"}', values: 0+10x90}
      - {series: 'bigfleet_operator_rollup_duration_seconds_bucket{le="+Inf"}', values: 0+10x90}
      - {series: 'bigfleet_operator_bootstrap_total{result="render_error"}', values: 0x90}
      - {series: 'bigfleet_operator_unreported_pods', values: 0x76 2x3 0x10}
      - {series: 'bigfleet_operator_mass_node_failure', values: 0x90}
      - {series: 'bigfleet_tls_cert_not_after_seconds{job="bigfleet-operator"}', values: 500000x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples: []
  - name: BigFleetOperatorDisconnected
    interval: 1m
    input_series:
      - {series: 'bigfleet_operator_session_up', values: 0x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetOperatorDisconnected"}', value: 1}
  - name: BigFleetOperatorReconnects
    interval: 1m
    input_series:
      - {series: 'bigfleet_operator_session_up', values: 1x90}
      - {series: 'bigfleet_operator_session_reconnects_total', values: 0+1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetOperatorReconnects"}', value: 1}
  - name: BigFleetOutboxDropped
    interval: 1m
    input_series:
      - {series: 'bigfleet_operator_session_up', values: 1x90}
      - {series: 'bigfleet_operator_outbox_dropped_total', values: 0+1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetOutboxDropped"}', value: 1}
  - name: BigFleetAckSlow
    interval: 1m
    input_series:
      - {series: 'bigfleet_operator_session_up', values: 1x90}
      - {series: 'bigfleet_operator_acknowledge_duration_seconds_bucket{le="10.24"}', values: 0x90}
      - {series: 'bigfleet_operator_acknowledge_duration_seconds_bucket{le="20.48"}', values: 0+10x90}
      - {series: 'bigfleet_operator_acknowledge_duration_seconds_bucket{le="+Inf"}', values: 0+10x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetAckSlow"}', value: 1}
  - name: BigFleetRollupSlow
    interval: 1m
    input_series:
      - {series: 'bigfleet_operator_session_up', values: 1x90}
      - {series: 'bigfleet_operator_rollup_duration_seconds_bucket{le="0.512"}', values: 0x90}
      - {series: 'bigfleet_operator_rollup_duration_seconds_bucket{le="2.048"}', values: 0+10x90}
      - {series: 'bigfleet_operator_rollup_duration_seconds_bucket{le="+Inf"}', values: 0+10x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetRollupSlow"}', value: 1}
  - name: BigFleetBootstrapFailing
    interval: 1m
    input_series:
      - {series: 'bigfleet_operator_session_up', values: 1x90}
      - {series: 'bigfleet_operator_bootstrap_total{result="render_error"}', values: 0+1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetBootstrapFailing"}', value: 1}
  - name: BigFleetOperatorPodsUnreported
    interval: 1m
    input_series:
      - {series: 'bigfleet_operator_session_up', values: 1x90}
      - {series: 'bigfleet_operator_unreported_pods', values: 3x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetOperatorPodsUnreported"}', value: 1}
  - name: BigFleetPodsFitNoPool
    interval: 1m
    input_series:
      - {series: 'bigfleet_operator_session_up', values: 1x90}
      - {series: 'bigfleet_operator_pending_pods{state="blocked"}', values: 2x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetPodsFitNoPool"}', value: 1}
  - name: BigFleetPoolNearLimit
    interval: 1m
    input_series:
      - {series: 'bigfleet_operator_session_up', values: 1x90}
      - {series: 'bigfleet_operator_pool_usage{pool="web",resource="cpu"}', values: 92x90}
      - {series: 'bigfleet_operator_pool_limit{pool="web",resource="cpu"}', values: 100x90}
      - {series: 'bigfleet_operator_pool_usage{pool="batch",resource="cpu"}', values: 80x90}
      - {series: 'bigfleet_operator_pool_limit{pool="batch",resource="cpu"}', values: 100x90}
      - {series: 'bigfleet_operator_pool_usage{pool="closed",resource="cpu"}', values: 4x90}
      - {series: 'bigfleet_operator_pool_limit{pool="closed",resource="cpu"}', values: 0x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetPoolNearLimit"}', value: 1}
  - name: BigFleetMassNodeFailure
    interval: 1m
    input_series:
      - {series: 'bigfleet_operator_session_up', values: 1x90}
      - {series: 'bigfleet_operator_mass_node_failure', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetMassNodeFailure"}', value: 1}
  - name: BigFleetReplacementBlocked
    interval: 1m
    input_series:
      - {series: 'bigfleet_operator_session_up', values: 1x90}
      - {series: 'bigfleet_operator_due_nodes{reason="drifted",obstacle="backoff"}', values: 3x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetReplacementBlocked"}', value: 1}
  - name: BigFleetDisruptionFileInvalid
    interval: 1m
    input_series:
      - {series: 'bigfleet_operator_session_up', values: 1x90}
      - {series: 'bigfleet_operator_disruption_file_invalid', values: 1x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetDisruptionFileInvalid"}', value: 1}
  - name: BigFleetMassInterruption
    interval: 1m
    input_series:
      - {series: 'bigfleet_operator_session_up', values: 1x90}
      - {series: 'bigfleet_operator_mass_interruptions_total', values: 0x75 1x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetMassInterruption"}', value: 1}
  - name: BigFleetOperatorCertificateExpiring
    interval: 1m
    input_series:
      - {series: 'bigfleet_operator_session_up', values: 1x90}
      - {series: 'bigfleet_tls_cert_not_after_seconds{job="bigfleet-operator"}', values: 80000x90}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="BigFleetOperatorCertificateExpiring"}', value: 1}
