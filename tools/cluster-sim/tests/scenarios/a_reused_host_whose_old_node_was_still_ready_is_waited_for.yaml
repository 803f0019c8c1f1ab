expect:
  reaches: ["registers", "provider: Drain"]
  at_most: {unused_cents: 20}
seed: 779
clusters: 2
boot_seconds: 45
pod_demand: false
steering: false
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 3, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 3, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 3, price_per_hour: 0.78, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: Deployment, name: w0, replicas: 4, container: {resources: {requests: {cpu: "3", memory: "10Gi"}}}}]
  - apply: [1, {kind: Deployment, name: w1, replicas: 3, container: {resources: {requests: {cpu: "100m", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w1}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 2, container: {ports: [{containerPort: 8080, hostPort: 8080}], resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - settle
  - apply: [1, {kind: StatefulSet, name: w4, replicas: 1, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "100m", memory: "4Gi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w4}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w4}}}}]}]
  - wait: 16
  - kubectl: [0, "scale deployment w0 --replicas=9"]
  - wait: 0
  - restart: [{pod_controller: 1}, 40]
  - wait: 2
  - apply: [1, {kind: Deployment, name: w10, replicas: 7, container: {resources: {requests: {cpu: "1", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w1}}, topologyKey: kubernetes.io/hostname}]}}}}]
  - wait: 7
  - settle
  - kubectl: [0, "scale deployment w0 --replicas=3"]
  - wait: 111
  - drift
  - wait: 83
  - restart: [shard, 5]
  - kubectl: [1, "scale statefulset w4 --replicas=3"]
  - wait: 122
  - restart: [{pod_controller: 0}, 1]
  - wait: 2
  - kubectl: [1, "scale statefulset w4 --replicas=4"]
  - wait: 19
  - apply: [1, {kind: StatefulSet, name: w21, replicas: 9, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "100m", memory: "128Mi"}}}, spec: {nodeSelector: {kubernetes.io/arch: arm64}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - wait: 7
  - kubectl: [1, "scale deployment w2 --replicas=6"]
  - wait: 121
