expect:
  reaches: ["orders a drain", "BigFleetDrainTimeout", "is killed with"]
  at_most: {unused_cents: 5}
seed: 317
clusters: 2
boot_seconds: 10
pod_demand: true
steering: false
fleet:
  - {name: general, count: 3, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, labels: {bigfleet.lucy.sh/single-use: "true"}, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {bigfleet.lucy.sh/single-use: "true", kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 3, labels: {bigfleet.lucy.sh/single-use: "true"}, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - policy: "defaults: {preemption: {ignore: [budgets]}}"
  - manifest: [0, {kind: Service, metadata: {name: web}, spec: {type: LoadBalancer}}]
  - manifest: [1, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "1500m"}, type: Container}]}}]
  - apply: [1, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {template: {spec: {requirements: []}}, weight: 1}}]
  - wait: 3
  - apply: [0, {kind: Deployment, name: w0, replicas: 5, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 6, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}}}]
  - apply: [1, {kind: StatefulSet, name: w2, replicas: 2, annotations: {kubelet.example/stops-in: "4s"}, container: {resources: {requests: {cpu: "5", memory: "10Gi"}}}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 8, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w3}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w3}}}}]}]
  - request: [1, 8]
  - wait: 96
  - restart: [{operator: 1}, 5]
  - apply: [1, {kind: Deployment, name: w4, replicas: 3, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w4}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}}]
  - settle
  - kubectl: [0, "scale deployment w0 --replicas=10"]
  - wait: 41
  - kubectl: [0, "scale deployment w1 --replicas=3"]
  - wait: 18
  - lose_metadata
  - restart: [shard, 1]
  - policy: "defaults: {preemption: {ignore: [budgets]}}"
  - wait: 55
