expect:
  reaches: ["is Unschedulable", "provider: Create"]
seed: 1798945416
clusters: 3
boot_seconds: 45
pod_demand: true
steering: false
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 3, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 3, price_per_hour: 0.78, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 2, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: StatefulSet, name: w3, replicas: 3, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "1500m", memory: "1Gi", nvidia.com/gpu: "1"}}}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 9, container: {resources: {requests: {cpu: "1", memory: "10Gi"}}}}]
  - apply: [1, {kind: StatefulSet, name: w5, replicas: 9, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [2, {kind: StatefulSet, name: w6, replicas: 5, container: {resources: {requests: {cpu: "1", memory: "10Gi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}}}]
  - wait: 29
  - kubectl: [0, "scale statefulset w1 --replicas=3"]
  - wait: 2
  - restart: [{operator: 1}, 40]
  - wait: 2
  - apply: [1, {kind: Pod, name: p12, replicas: 1, container: {resources: {requests: {cpu: "500m"}}}}]
  - wait: 121
  - kubectl: [2, "scale statefulset w6 --replicas=2"]
  - wait: 15
  - kubectl: [1, "scale deployment w4 --replicas=0"]
  - wait: 28
  - fault: [1, never_joins, 0]
  - wait: 2
  - wait: 159
  - restart: [shard, 1]
  - wait: 9
  - apply: [0, {kind: Deployment, name: w23, replicas: 4, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - wait: 13
  - fault: [1, never_joins, 12]
  - wait: 108
  - kubectl: [0, "scale statefulset w1 --replicas=0"]
  - wait: 56
  - kubectl: [2, "scale statefulset w6 --replicas=0"]
  - wait: 113
  - settle
  - restart: [{operator: 2}, 40]
  - wait: 18
  - apply: [0, {kind: Deployment, name: hopeless34, replicas: 1, container: {resources: {requests: {cpu: "500"}}}}]
  - wait: 108
  - restart: [{pod_controller: 1}, 40]
  - wait: 42
