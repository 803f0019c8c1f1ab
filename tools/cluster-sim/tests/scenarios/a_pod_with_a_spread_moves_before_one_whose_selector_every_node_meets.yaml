expect:
  reaches: ["operator: evicts"]
  at_most: {unused_cents: 5}
seed: 1798870032
clusters: 3
boot_seconds: 10
pod_demand: true
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 12, price_per_hour: 0.78, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - apply: [0, {kind: Deployment, name: w0, replicas: 9, container: {resources: {requests: {cpu: "500m", memory: "128Mi"}}}, spec: {terminationGracePeriodSeconds: 900, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w0}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 5, container: {resources: {requests: {cpu: "100m", memory: "128Mi"}}}}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 4, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "500m", memory: "10Gi"}}}, spec: {priorityClassName: priority-100, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w2}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w2}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w2}}}}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 1, container: {resources: {requests: {cpu: "3", memory: "128Mi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-b]}]}]}}}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [2, {kind: Deployment, name: w4, replicas: 10, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "1", memory: "128Mi"}}}}]
  - apply: [2, {kind: Deployment, name: w5, replicas: 2, annotations: {kubelet.example/stops-in: "4s"}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 7, container: {resources: {requests: {cpu: "500m", memory: "4Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - settle
  - kubectl: [2, "scale deployment w4 --replicas=12"]
  - wait: 2
  - fault: [0, node_deleted, 1]
  - wait: 119
  - restart: [{operator: 1}, 40]
  - wait: 20
  - kubectl: [0, "scale deployment w1 --replicas=2"]
  - wait: 2
  - manifest: [0, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 157
  - kubectl: [0, "delete resourcequota strict"]
  - wait: 25
  - kubectl: [2, "delete deployment w4"]
  - wait: 106
  - apply: [0, {kind: Deployment, name: w18, replicas: 5, annotations: {kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "500m", memory: "128Mi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - wait: 17
  - settle
  - restart: [shard, 40]
  - wait: 0
  - apply: [0, {kind: Deployment, name: w23, replicas: 2, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w23}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w23}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w23}}}}]}]
  - wait: 17
