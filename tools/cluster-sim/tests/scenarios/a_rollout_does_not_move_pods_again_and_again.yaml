expect:
  reaches: ["being replaced (drifted", "operator: evicts"]
  at_most: {unused_cents: 5, extra_evictions: 13}
seed: 2903
clusters: 2
boot_seconds: 10
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 12, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 12, price_per_hour: 0.78, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: Deployment, name: w0, replicas: 3, container: {resources: {}}}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 10, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "1", memory: "10Gi"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}]}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w1}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w1}}}}]}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 2, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w2}}, topologyKey: topology.kubernetes.io/zone}]}}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 3, annotations: {kubelet.example/stops-in: "1000h"}, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "500m", memory: "128Mi", nvidia.com/gpu: "1"}}}}]
  - apply: [1, {kind: Deployment, name: w5, replicas: 3, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}}}]
  - settle
  - kubectl: [1, "scale deployment w5 --replicas=5"]
  - wait: 36
  - fault: [0, kubelet_dies, 5]
  - wait: 20
  - kubectl: [1, "scale deployment w4 --replicas=4"]
  - wait: 2
  - manifest: [1, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 193
  - kubectl: [1, "delete resourcequota strict"]
  - wait: 104
  - kubectl: [0, "scale deployment w1 --replicas=15"]
  - wait: 1
  - settle
  - drift
  - wait: 115
  - restart: [{operator: 1}, 1]
  - restart: [shard, 40]
  - wait: 5
  - kubectl: [1, "delete deployment w4"]
  - wait: 17
