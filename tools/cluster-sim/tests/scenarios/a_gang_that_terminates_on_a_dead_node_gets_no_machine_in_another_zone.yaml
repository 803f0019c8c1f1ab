expect:
  reaches: ["kubelet-off=yes"]
  at_most: {unused_cents: 1}
seed: 1798823396
clusters: 2
boot_seconds: 2
pod_demand: true
steering: false
fleet:
  - {name: general, count: 9, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 9, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 9, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 9, price_per_hour: 0.27, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: StatefulSet, name: w0, replicas: 2, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "100m", memory: "4Gi"}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 1, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {nodeSelector: {kubernetes.io/arch: arm64}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w1}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w1}}}}]}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 5, container: {resources: {requests: {cpu: "1", memory: "128Mi"}}}, spec: {nodeSelector: {kubernetes.io/arch: amd64}}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 2, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w3}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - wait: 58
  - restart: [{operator: 1}, 5]
  - wait: 33
  - restart: [{operator: 1}, 40]
  - wait: 51
  - settle
  - fault: [1, kubelet_dies, 5]
  - wait: 28
  - kubectl: [0, "delete statefulset w0"]
  - wait: 1
  - apply: [0, {kind: Deployment, name: p14, replicas: 1, annotations: {bigfleet.lucy.sh/reclamation-penalty: "10000000"}, container: {resources: {requests: {cpu: "1"}}}}]
  - wait: 54
  - drift
  - wait: 100
  - restart: [{operator: 1}, 40]
  - settle
  - restart: [{pod_controller: 0}, 40]
  - wait: 33
  - restart: [{pod_controller: 0}, 40]
  - wait: 9
  - restart: [{pod_controller: 0}, 5]
  - wait: 25
  - request: [0, 12]
  - wait: 70
  - restart: [shard, 5]
  - kubectl: [1, "scale deployment w2 --replicas=6"]
  - wait: 103
