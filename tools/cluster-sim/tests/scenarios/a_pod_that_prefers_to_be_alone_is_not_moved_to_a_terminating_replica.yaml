expect:
  reaches: ["operator: evicts"]
seed: 1798879971
clusters: 3
boot_seconds: 2
pod_demand: false
steering: false
fleet:
  - {name: general, count: 9, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 9, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 9, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 9, labels: {example.com/generation: "4"}, price_per_hour: 0.11, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 9, price_per_hour: 0.27, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [2, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "300m"}, type: Container}]}}]
  - apply: [2, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 6, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}}}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 4, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1", memory: "4Gi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-b}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 6, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: w2}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}, nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}, terminationGracePeriodSeconds: 200}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: StatefulSet, name: w4, replicas: 2, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "5", memory: "10Gi", nvidia.com/gpu: "1"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w4}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w4}}}}]}]
  - apply: [2, {kind: Deployment, name: w5, replicas: 1, container: {resources: {requests: {cpu: "5", memory: "4Gi"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}]}}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 1, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "3", memory: "10Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w5}}, topologyKey: kubernetes.io/hostname}]}}}}]
  - apply: [2, {kind: StatefulSet, name: w7, replicas: 5, annotations: {kubelet.example/starts-in: "10s"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {nodeSelector: {kubernetes.io/arch: amd64}, terminationGracePeriodSeconds: 5}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - settle
  - kubectl: [2, "scale deployment w6 --replicas=6"]
  - wait: 1
  - restart: [{pod_controller: 2}, 1]
  - wait: 0
  - kubectl: [0, "scale deployment w2 --replicas=2"]
  - wait: 129
  - break_new_pods: [2, w7]
  - kubectl: [1, "scale statefulset w4 --replicas=3"]
  - wait: 128
  - kubectl: [1, "scale statefulset w4 --replicas=1"]
  - wait: 97
  - kubectl: [1, "delete statefulset w4"]
  - wait: 35
