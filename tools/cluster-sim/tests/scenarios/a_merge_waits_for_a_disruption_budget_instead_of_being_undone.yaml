expect:
  reaches: ["being replaced (cheaper", "apply \"PodDisruptionBudget\""]
  at_most: {unused_cents: 5, extra_evictions: 3}
seed: 3971
clusters: 3
boot_seconds: 10
pod_demand: false
steering: false
fleet:
  - {name: general, count: 9, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 9, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 9, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 9, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - manifest: [1, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "1500m"}, type: Container}]}}]
  - apply: [1, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 2, annotations: {kubelet.example/stops-in: "1s"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w1}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 6, annotations: {kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "1500m", memory: "4Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w1}}, topologyKey: topology.kubernetes.io/zone}]}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w2}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w2}}}}]}]
  - apply: [0, {kind: Deployment, name: w3, replicas: 4, container: {resources: {requests: {cpu: "500m", memory: "128Mi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w1}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 1, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "5", memory: "4Gi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-b}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w4}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w4}}}}]}]
  - apply: [2, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [2, {kind: StatefulSet, name: w6, replicas: 4, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "3", memory: "4Gi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w6}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w6}}}}]}]
  - wait: 66
  - kubectl: [1, "scale deployment w4 --replicas=0"]
  - wait: 102
  - kubectl: [0, "scale deployment w3 --replicas=5"]
  - wait: 17
  - restart: [{pod_controller: 0}, 40]
  - wait: 11
  - apply: [2, {kind: Deployment, name: w14, replicas: 2, container: {resources: {requests: {cpu: "1", memory: "4Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w14}}, topologyKey: topology.kubernetes.io/zone}]}}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - wait: 1
  - wait: 150
  - kubectl: [0, "scale deployment w3 --replicas=8"]
  - wait: 48
  - kubectl: [2, "rollout restart deployment w14"]
  - drift
  - wait: 113
  - restart: [{operator: 2}, 40]
  - wait: 44
  - kubectl: [1, "scale deployment w4 --replicas=0"]
  - wait: 25
  - kubectl: [1, "delete deployment w4"]
  - wait: 16
  - drift
  - wait: 26
  - restart: [shard, 1]
  - kubectl: [2, "scale deployment w14 --replicas=7"]
  - wait: 110
  - apply: [2, {kind: Deployment, name: w27, replicas: 1, container: {resources: {requests: {cpu: "1500m", memory: "4Gi"}}}, spec: {tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}}]
  - wait: 1
