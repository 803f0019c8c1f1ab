expect:
  reaches: ["operator: evicts", "kubectl scale"]
  at_most: {unused_cents: 5, extra_evictions: 1}
seed: 1798909700
clusters: 3
boot_seconds: 10
pod_demand: true
steering: true
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 3, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 6, annotations: {kubelet.example/stops-in: "1s"}, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}]}}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 7, annotations: {kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 9, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w3}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}]}}]
  - apply: [2, {kind: Deployment, name: w4, replicas: 9, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-a]}]}]}}}}}]
  - settle
  - outage: [zone-c, 645]
  - kubectl: [2, "scale deployment w4 --replicas=2"]
  - wait: 59
  - kubectl: [1, "scale deployment w3 --replicas=3"]
  - wait: 0
  - wait: 61
  - kubectl: [0, "scale deployment w2 --replicas=12"]
  - wait: 2
  - manifest: [0, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 294
  - kubectl: [0, "delete resourcequota strict"]
  - wait: 15
  - drift
  - wait: 121
  - restart: [shard, 1]
  - break_new_pods: [0, w2]
  - kubectl: [1, "delete deployment w3"]
  - wait: 117
  - kubectl: [0, "scale deployment w2 --replicas=0"]
  - wait: 44
  - kubectl: [2, "scale deployment w4 --replicas=1"]
  - wait: 47
  - apply: [1, {kind: StatefulSet, name: w19, replicas: 10, annotations: {kubelet.example/starts-in: "45s"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - wait: 16
  - settle
  - kubectl: [0, "scale deployment w1 --replicas=1"]
  - wait: 41
  - kubectl: [0, "rollout restart deployment w2"]
  - wait: 34
  - restart: [{operator: 2}, 5]
  - wait: 1
