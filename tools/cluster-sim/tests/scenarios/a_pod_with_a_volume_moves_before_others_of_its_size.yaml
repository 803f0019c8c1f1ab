expect:
  reaches: ["operator: evicts"]
seed: 4304
clusters: 2
boot_seconds: 10
pod_demand: true
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - manifest: [0, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "1500m"}, type: Container}]}}]
  - apply: [0, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: StatefulSet, name: w0, replicas: 5, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "1500m", memory: "128Mi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w0}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w0}}}}]}]
  - apply: [1, {kind: Deployment, name: w1, replicas: 5, annotations: {kubelet.example/stops-in: "1s"}, container: {resources: {requests: {cpu: "500m", memory: "10Gi"}}}, spec: {priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 4, container: {resources: {requests: {cpu: "1", memory: "128Mi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w2}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w2}}}}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 3, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w1}}, topologyKey: kubernetes.io/hostname}]}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w3}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w3}}}}]}]
  - settle
  - kubectl: [0, "scale statefulset w0 --replicas=0"]
  - wait: 2
  - manifest: [0, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 354
  - kubectl: [0, "delete resourcequota strict"]
  - wait: 2
  - kubectl: [0, "scale statefulset w0 --replicas=0"]
  - wait: 9
  - kubectl: [1, "rollout restart deployment w1"]
  - wait: 41
  - apply: [1, {kind: StatefulSet, name: w11, replicas: 4, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w1}}, topologyKey: kubernetes.io/hostname}]}}, priorityClassName: priority-1000}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w11}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w11}}}}]}]
  - wait: 19
  - kubectl: [0, "delete statefulset w0"]
  - wait: 100
  - apply: [1, {kind: Job, name: p15, replicas: 4, container: {command: [sleep, "170"], resources: {requests: {cpu: "2"}}}, spec: {restartPolicy: Never}}]
  - wait: 28
  - settle
  - apply: [0, {kind: Deployment, name: w18, replicas: 4, container: {resources: {requests: {cpu: "1", memory: "10Gi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w18}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w18}}}}]}]
  - wait: 117
  - kubectl: [1, "delete statefulset w11"]
  - wait: 2
  - manifest: [1, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 304
  - kubectl: [1, "delete resourcequota strict"]
  - wait: 47
  - kubectl: [0, "scale deployment w18 --replicas=1"]
  - request: [0, 9]
  - wait: 143
  - restart: [{operator: 0}, 5]
  - wait: 2
  - manifest: [0, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 192
  - kubectl: [0, "delete resourcequota strict"]
  - wait: 99
  - settle
  - apply: [0, {kind: Deployment, name: hopeless25, replicas: 2, container: {resources: {requests: {cpu: "1"}}}, spec: {volumes: [{name: d, persistentVolumeClaim: {claimName: missing}}]}}]
  - wait: 125
  - apply: [1, {kind: Job, name: p27, replicas: 3, container: {command: [sleep, "289"], resources: {requests: {cpu: "2"}}}, spec: {restartPolicy: Never}}]
  - wait: 39
  - fault: [0, kubelet_dies, 3]
  - wait: 120
