expect:
  reaches: ["zone-b fails", "3 OutOfCapacity", "Machine general/7 (general, zone-b"]
  at_most: {unused_cents: 1}
seed: 8003515
clusters: 3
boot_seconds: 2
pod_demand: true
steering: true
plan_millis: 0
fleet:
  - {name: general, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: default}, spec: {accelerators: OnRequest, limits: {cpu: "1000", nodes: "100"}, template: {spec: {requirements: [{key: kubernetes.io/arch, operator: In, values: [amd64]}, {key: karpenter.sh/capacity-type, operator: NotIn, values: [spot]}, {key: bigfleet.lucy.sh/instance-burstable, operator: NotIn, values: ["true"]}]}}}}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: default}, spec: {accelerators: OnRequest, limits: {cpu: "1000", nodes: "100"}, template: {spec: {requirements: [{key: kubernetes.io/arch, operator: In, values: [amd64]}, {key: karpenter.sh/capacity-type, operator: NotIn, values: [spot]}, {key: bigfleet.lucy.sh/instance-burstable, operator: NotIn, values: ["true"]}]}}}}]
  - manifest: [2, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: default}, spec: {accelerators: OnRequest, limits: {cpu: "1000", nodes: "100"}, template: {spec: {requirements: [{key: kubernetes.io/arch, operator: In, values: [amd64]}, {key: karpenter.sh/capacity-type, operator: NotIn, values: [spot]}, {key: bigfleet.lucy.sh/instance-burstable, operator: NotIn, values: ["true"]}]}}}}]
  - wait: 3
  - manifest: [2, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "300m"}, type: Container}]}}]
  - apply: [2, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: StatefulSet, name: w0, replicas: 2, annotations: {kubelet.example/crashes: "yes"}, container: {resources: {requests: {cpu: "1", memory: "128Mi"}}}}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 6, container: {resources: {requests: {cpu: "500m", memory: "10Gi"}}}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 5, annotations: {kubelet.example/stops-in: "1000h"}, container: {resources: {requests: {cpu: "1500m", memory: "4Gi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w3}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w3}}}}]}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 5, container: {resources: {requests: {cpu: "1500m", memory: "128Mi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w3}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - apply: [2, {kind: Deployment, name: w5, replicas: 8, annotations: {kubelet.example/stops-in: "4s"}, container: {resources: {requests: {cpu: "100m", memory: "4Gi"}}}}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 8, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}}]
  - settle
  - outage: [zone-b, 900]
