expect:
  reaches: ["operator: evicts"]
  at_most: {unused_cents: 6, extra_evictions: 8}
seed: 179
clusters: 3
boot_seconds: 10
pod_demand: false
steering: false
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 3, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: spot, capacity_type: spot, count: 3, interruption_probability: 0.05, price_per_hour: 0.15, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - manifest: [0, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "300m"}, type: Container}]}}]
  - apply: [0, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: StatefulSet, name: w0, replicas: 3, annotations: {karpenter.sh/do-not-disrupt: "true"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: w0}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}, nodeSelector: {topology.kubernetes.io/zone: zone-c}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 10, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, spec: {terminationGracePeriodSeconds: 900, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w1}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 2, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w2}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w2}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w2}}}}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 2, annotations: {kubelet.example/crashes: "yes"}, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}}]
  - apply: [2, {kind: Deployment, name: w4, replicas: 7, container: {resources: {requests: {cpu: "100m", memory: "4Gi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w4}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w4}}}}]}]
  - apply: [2, {kind: Deployment, name: w5, replicas: 1, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-a]}]}]}}}, tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 2, container: {resources: {requests: {cpu: "5", memory: "128Mi"}}}, spec: {priorityClassName: priority-1000, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w6}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w6}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w6}}}}]}]
  - wait: 92
  - restart: [shard, 40]
  - wait: 101
  - restart: [shard, 40]
  - wait: 3
  - settle
  - apply: [0, {kind: Deployment, name: hopeless13, replicas: 2, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "1"}}}, spec: {volumes: [{name: d, persistentVolumeClaim: {claimName: missing}}]}}]
  - wait: 39
  - kubectl: [1, "scale deployment w2 --replicas=1"]
  - drift
  - wait: 130
  - restart: [{operator: 2}, 5]
  - wait: 111
  - settle
  - drift
  - wait: 135
  - restart: [shard, 1]
  - apply: [1, {kind: Pod, name: p18, replicas: 1, container: {resources: {requests: {cpu: "500m"}}}}]
  - wait: 1
  - restart: [{operator: 0}, 40]
  - wait: 129
