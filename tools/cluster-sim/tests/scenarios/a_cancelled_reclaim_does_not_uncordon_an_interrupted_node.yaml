expect:
  reaches: ["Reclaim spot/1: refused its provider is about to take it back"]
  at_most: {extra_evictions: 10}
seed: 1799130129
clusters: 3
boot_seconds: 2
pod_demand: false
steering: false
plan_millis: 32
fleet:
  - {name: general, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: spot, capacity_type: spot, count: 12, interruption_probability: 0.05, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "7", pool: general}, price_per_hour: 0.15, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - disruption_file: "evictionCost: 0"
  - enable_renewals
  - disruption_file: "{evictionCost: 0, drift: true, budgets: [{nodes: 2, reasons: [drifted, requested, cheaper]}]}"
  - apply: [1, {kind: Deployment, name: w3, replicas: 8, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w3}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w3}}}}]}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 6, container: {resources: {requests: {cpu: "1500m", memory: "128Mi"}}}, spec: {priorityClassName: priority-100, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w4}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - settle
  - apply: [1, {kind: Deployment, name: queue, replicas: 2, container: {resources: {requests: {cpu: "5"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: queue}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: queue}}}}]}]
  - wait: 120
  - interrupt: 1
