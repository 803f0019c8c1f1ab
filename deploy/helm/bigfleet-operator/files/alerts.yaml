groups:
  - name: bigfleet-operator
    rules:
      - alert: BigFleetOperatorDisconnected
        expr: >-
          absent(bigfleet_operator_session_up == 1)
          or (bigfleet_operator_session_up == 0)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The operator has no session with its shard"
          runbook_url: docs/runbooks.md#bigfleetoperatordisconnected
      - alert: BigFleetOperatorReconnects
        expr: >-
          sum by (job, instance) (increase(bigfleet_operator_session_reconnects_total[15m])) > 3
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The operator's session keeps ending"
          runbook_url: docs/runbooks.md#bigfleetoperatorreconnects
      - alert: BigFleetOutboxDropped
        expr: >-
          increase(bigfleet_operator_outbox_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The operator drops answers to its shard"
          runbook_url: docs/runbooks.md#bigfleetoutboxdropped
      - alert: BigFleetAckSlow
        expr: >-
          histogram_quantile(0.99, sum by (le, job, instance) (rate(bigfleet_operator_acknowledge_duration_seconds_bucket[10m]))) > 12
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Acknowledging CapacityRequests is slow"
          runbook_url: docs/runbooks.md#bigfleetackslow
      - alert: BigFleetRollupSlow
        expr: >-
          histogram_quantile(0.99, sum by (le, job, instance) (rate(bigfleet_operator_rollup_duration_seconds_bucket[10m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Building a roll-up takes over a second"
          runbook_url: docs/runbooks.md#bigfleetrollupslow
      - alert: BigFleetBootstrapFailing
        expr: >-
          sum by (job, instance) (increase(bigfleet_operator_bootstrap_total{result!="rendered"}[10m])) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The operator cannot render bootstrap data"
          runbook_url: docs/runbooks.md#bigfleetbootstrapfailing
      - alert: BigFleetOperatorPodsUnreported
        expr: >-
          bigfleet_operator_unreported_pods > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Pods are Pending, and nothing requests machines for them"
          runbook_url: docs/runbooks.md#bigfleetoperatorpodsunreported
      - alert: BigFleetPodsFitNoPool
        expr: >-
          bigfleet_operator_pending_pods{state="blocked"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Pods are Pending, and no pool has a machine that could run them"
          runbook_url: docs/runbooks.md#bigfleetpodsfitnopool
      - alert: BigFleetPoolNearLimit
        expr: >-
          bigfleet_operator_pool_usage / (bigfleet_operator_pool_limit > 0) >= 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A pool uses 90 % of a limit"
          runbook_url: docs/runbooks.md#bigfleetpoolnearlimit
      - alert: BigFleetMassNodeFailure
        expr: >-
          bigfleet_operator_mass_node_failure == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Over 20 % of a cluster's managed nodes are unready"
          runbook_url: docs/runbooks.md#bigfleetmassnodefailure
      - alert: BigFleetReplacementBlocked
        expr: >-
          sum by (job, instance, reason, obstacle) (bigfleet_operator_due_nodes{obstacle=~"backoff|capacity|mass_failure"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Nodes are due for replacement and cannot be replaced"
          runbook_url: docs/runbooks.md#bigfleetreplacementblocked
      - alert: BigFleetDisruptionFileInvalid
        expr: >-
          bigfleet_operator_disruption_file_invalid == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The operator's disruption file is invalid"
          runbook_url: docs/runbooks.md#bigfleetdisruptionfileinvalid
      - alert: BigFleetMassInterruption
        expr: >-
          increase(bigfleet_operator_mass_interruptions_total[15m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The provider announced the interruption of every spot machine at once"
          runbook_url: docs/runbooks.md#bigfleetmassinterruption
      - alert: BigFleetOperatorCertificateExpiring
        expr: >-
          bigfleet_tls_cert_not_after_seconds{job="bigfleet-operator"} - time() < 86400
          or (bigfleet_tls_cert_not_after_seconds{job="bigfleet-operator"} - time() < 14 * 86400 and bigfleet_tls_cert_not_after_seconds offset 7d == bigfleet_tls_cert_not_after_seconds)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The operator's certificate expires soon"
          runbook_url: docs/runbooks.md#bigfleetoperatorcertificateexpiring
