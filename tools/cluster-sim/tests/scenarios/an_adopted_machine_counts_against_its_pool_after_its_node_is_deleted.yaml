expect:
  reaches: ["kubectl delete node", "a pool allows the machine"]
seed: 1798878723
clusters: 2
boot_seconds: 45
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: team}, spec: {limits: {nodes: "0"}, template: {metadata: {labels: {team: data}}, spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: In, values: [general, arm]}], taints: [{effect: NoSchedule, key: team, value: data}]}}, weight: 1}}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {template: {spec: {requirements: [{key: bigfleet.lucy.sh/capacity-type, operator: In, values: [on-demand]}]}}, weight: 1}}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {template: {spec: {requirements: []}}, weight: 50}}]
  - wait: 3
  - apply: [0, {kind: Deployment, name: w0, replicas: 1, container: {resources: {}}}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 1, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 7, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}, nodeSelector: {team: data}, priorityClassName: priority-1000, tolerations: [{key: team, operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - settle
  - restart: [shard, 40]
  - wait: 100
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: team}, spec: {template: {metadata: {labels: {team: data}}, spec: {requirements: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-a]}], taints: [{effect: NoSchedule, key: team, value: data}]}}, weight: 50}}]
  - wait: 3
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {limits: {nodes: "1"}, template: {spec: {requirements: [{key: bigfleet.lucy.sh/capacity-type, operator: In, values: [on-demand]}]}}, weight: 1}}]
  - wait: 40
  - restart: [shard, 40]
  - wait: 40
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: team}, spec: {limits: {nodes: "0"}, template: {metadata: {labels: {team: data}}, spec: {requirements: [{key: bigfleet.lucy.sh/capacity-type, operator: In, values: [on-demand]}], taints: [{effect: NoSchedule, key: team, value: data}]}}, weight: 1}}]
  - wait: 3
  - apply: [1, {kind: Deployment, name: hopeless9, replicas: 2, container: {resources: {requests: {cpu: "1"}}}, spec: {nodeSelector: {pool: misspelt}, tolerations: [{key: team, operator: Exists}]}}]
  - wait: 1
  - fault: [0, node_deleted, 4]
  - wait: 2
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {template: {spec: {requirements: [{key: bigfleet.lucy.sh/capacity-type, operator: In, values: [on-demand]}]}}, weight: 50}}]
  - wait: 3
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: NotIn, values: [small]}]}}, weight: 1}}]
  - wait: 40
  - settle
  - kubectl: [0, "rollout restart deployment w0"]
  - wait: 100
  - restart: [shard, 1]
  - wait: 51
  - restart: [shard, 5]
  - wait: 121
