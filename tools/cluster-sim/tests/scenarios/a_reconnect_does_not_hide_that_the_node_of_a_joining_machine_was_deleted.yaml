expect:
  reaches: ["kubectl delete node", "kill Shard", "its node was deleted"]
  at_most: {unused_cents: 2}
seed: 1799566955
clusters: 2
boot_seconds: 10
pod_demand: true
steering: true
plan_millis: 0
fleet:
  - {name: general, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "4"}, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: spot, capacity_type: spot, count: 12, interruption_probability: 0.05, labels: {bigfleet.lucy.sh/single-use: "true"}, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.15, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, capacity_type: on-demand, count: 6, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, node_labels: {kubelet.example/attach-limit: "4", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, capacity_type: on-demand, count: 6, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, node_labels: {kubelet.example/attach-limit: "4", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: default}, spec: {accelerators: OnRequest, limits: {cpu: "1000", nodes: "100"}, template: {spec: {requirements: [{key: kubernetes.io/arch, operator: In, values: [amd64]}, {key: karpenter.sh/capacity-type, operator: NotIn, values: [spot]}, {key: bigfleet.lucy.sh/instance-burstable, operator: NotIn, values: ["true"]}]}}}}]
  - apply: [0, {kind: Deployment, name: w3, replicas: 4, annotations: {kubelet.example/stops-in: "1s"}, container: {resources: {requests: {cpu: "100m", memory: "4Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w3}}, topologyKey: kubernetes.io/hostname}]}}}}]
  - apply: [1, {kind: Deployment, name: w5, replicas: 2, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-c]}]}]}}}, priorityClassName: priority-1000, tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [1, {kind: Deployment, name: w6, replicas: 3, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}}]
  - wait: 9
  - restart: [{operator: 1}, 5]
  - wait: 2
  - fault: [0, node_deleted, 4]
  - restart: [shard, 1]
