expect:
  reaches: ["being replaced (cheaper"]
  at_most: {unused_cents: 5}
seed: 1798915652
clusters: 3
boot_seconds: 45
pod_demand: true
steering: false
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 4, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w1}}, topologyKey: kubernetes.io/hostname}]}}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w1}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w1}}}}]}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 8, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 5, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w3}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w3}}}}]}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 2, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w3}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - apply: [2, {kind: StatefulSet, name: w5, replicas: 3, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w5}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 9, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}}]
  - settle
  - kubectl: [0, "scale deployment w2 --replicas=4"]
  - wait: 91
  - kubectl: [1, "scale deployment w4 --replicas=7"]
  - wait: 6
  - kubectl: [0, "delete deployment w1"]
  - wait: 2
  - kubectl: [0, "scale deployment w2 --replicas=2"]
  - wait: 10
  - apply: [1, {kind: Deployment, name: w16, replicas: 3, container: {ports: [{containerPort: 8080, hostPort: 8080}], resources: {requests: {cpu: "100m", memory: "10Gi"}}}, spec: {priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - wait: 10
  - settle
  - restart: [{pod_controller: 2}, 40]
  - wait: 54
  - restart: [shard, 1]
  - wait: 52
  - fault: [1, node_cordoned, 14]
  - wait: 57
  - fault: [1, node_deleted, 8]
  - request: [1, 0]
  - wait: 104
  - restart: [shard, 40]
  - wait: 105
  - apply: [1, {kind: Deployment, name: hopeless27, replicas: 2, container: {resources: {requests: {cpu: "1"}}}, spec: {nodeSelector: {pool: misspelt}}}]
  - wait: 17
