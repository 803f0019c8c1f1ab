expect:
  reaches: ["evicts w1-0", "is being replaced (drifted)"]
  at_most: {unused_cents: 5}
seed: 1068
clusters: 2
boot_seconds: 45
pod_demand: false
steering: true
fleet:
  - {name: general, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "4"}, price_per_hour: 0.11, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, price_per_hour: 0.78, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 1, annotations: {kubelet.example/stops-in: "1000h"}, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}, terminationGracePeriodSeconds: 5}}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 6, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - wait: 96
  - wait: 127
  - kubectl: [0, "scale deployment w3 --replicas=0"]
  - drift
  - wait: 167
  - fault: [0, kubelet_dies, 7]
