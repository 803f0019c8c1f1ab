expect:
  reaches: ["a rollout stopped its pod at that moment"]
seed: 1798856567
clusters: 2
boot_seconds: 10
pod_demand: false
steering: false
fleet:
  - {name: general, count: 9, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 9, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 9, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 9, labels: {example.com/generation: "4"}, price_per_hour: 0.11, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 9, price_per_hour: 0.27, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 9, price_per_hour: 0.78, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: spot, capacity_type: spot, count: 9, interruption_probability: 0.05, price_per_hour: 0.15, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - manifest: [0, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "300m"}, type: Container}]}}]
  - apply: [0, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 1, container: {resources: {requests: {cpu: "1", memory: "10Gi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w0}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w0}}}}]}]
  - apply: [1, {kind: Deployment, name: w1, replicas: 3, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}}]
  - settle
  - restart: [{operator: 0}, 1]
  - wait: 1
  - kubectl: [1, "scale deployment w1 --replicas=1"]
  - wait: 6
  - apply: [0, {kind: Deployment, name: p7, replicas: 1, annotations: {bigfleet.lucy.sh/reclamation-penalty: "10000000", kubelet.example/crashes: "yes"}, container: {resources: {requests: {cpu: "1"}}}}]
  - wait: 23
  - apply: [0, {kind: Deployment, name: p9, replicas: 1, annotations: {bigfleet.lucy.sh/reclamation-penalty: "10000000"}, container: {resources: {requests: {cpu: "1"}}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: p9}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}}}]
  - wait: 1
  - apply: [0, {kind: Pod, name: p11, replicas: 1, container: {resources: {requests: {cpu: "500m"}}}}]
  - wait: 20
  - settle
  - restart: [{operator: 0}, 40]
  - wait: 1
  - request: [1, 14]
  - wait: 34
  - restart: [{operator: 1}, 1]
  - kubectl: [1, "rollout restart deployment w1"]
  - wait: 116
  - kubectl: [0, "scale deployment w0 --replicas=0"]
  - wait: 110
  - settle
  - lose_metadata
  - restart: [shard, 1]
  - wait: 5
  - kubectl: [1, "delete deployment w1"]
  - wait: 0
  - apply: [0, {kind: Deployment, name: p26, replicas: 1, annotations: {bigfleet.lucy.sh/reclamation-penalty: "10000000"}, container: {resources: {requests: {cpu: "1"}}}}]
  - wait: 90
  - restart: [{operator: 1}, 5]
  - wait: 1
  - apply: [1, {kind: Deployment, name: hopeless30, replicas: 1, container: {resources: {requests: {cpu: "500"}}}}]
  - wait: 116
  - apply: [1, {kind: StatefulSet, name: w32, replicas: 2, annotations: {kubelet.example/starts-in: "45s"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "500m", memory: "128Mi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w32}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w32}}}}]}]
  - wait: 109
