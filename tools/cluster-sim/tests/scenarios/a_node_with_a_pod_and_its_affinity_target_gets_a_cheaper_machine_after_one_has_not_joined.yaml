expect:
  reaches: ["being replaced (cheaper", "machines never join"]
  at_most: {unused_cents: 5}
seed: 1798822722
clusters: 2
boot_seconds: 45
pod_demand: true
steering: false
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 3, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 3, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [1, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "300m"}, type: Container}]}}]
  - apply: [1, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 10, annotations: {kubelet.example/stops-in: "1s"}, container: {resources: {}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w0}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w0}}}}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 3, annotations: {kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "1500m", memory: "4Gi"}}}, spec: {nodeSelector: {kubernetes.io/arch: arm64}}}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 8, annotations: {kubelet.example/stops-in: "1s"}, container: {resources: {requests: {cpu: "1", memory: "128Mi"}}}, spec: {priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 7, container: {resources: {requests: {cpu: "100m", memory: "128Mi"}}}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 1, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w3}}, topologyKey: topology.kubernetes.io/zone}]}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w4}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w4}}}}]}]
  - wait: 194
  - apply: [0, {kind: Deployment, name: w6, replicas: 3, container: {resources: {requests: {cpu: "3", memory: "128Mi"}}}, spec: {priorityClassName: priority-100, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w6}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - wait: 2
  - restart: [shard, 40]
  - wait: 17
  - apply: [0, {kind: Job, name: p10, replicas: 2, container: {command: [sleep, "236"], resources: {requests: {cpu: "2"}}}, spec: {restartPolicy: Never}}]
  - wait: 5
  - kubectl: [0, "delete deployment w6"]
  - wait: 21
  - break_new_pods: [0, w1]
  - kubectl: [0, "scale deployment w1 --replicas=5"]
  - wait: 107
  - fault: [0, never_joins, 1]
  - wait: 1
  - settle
  - kubectl: [0, "scale deployment w1 --replicas=6"]
  - wait: 3
  - restart: [shard, 5]
  - wait: 1
  - fault: [1, node_deleted, 15]
  - wait: 1
  - kubectl: [0, "scale deployment w0 --replicas=5"]
  - wait: 16
  - kubectl: [0, "delete deployment w2"]
  - wait: 15
  - kubectl: [1, "scale deployment w4 --replicas=0"]
  - wait: 55
  - settle
  - lose_metadata
  - restart: [shard, 1]
  - wait: 29
  - kubectl: [1, "scale deployment w3 --replicas=0"]
  - wait: 1
  - kubectl: [0, "scale deployment w0 --replicas=2"]
  - wait: 2
  - manifest: [0, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 384
  - kubectl: [0, "delete resourcequota strict"]
  - wait: 95
  - kubectl: [1, "scale deployment w3 --replicas=0"]
  - wait: 2
