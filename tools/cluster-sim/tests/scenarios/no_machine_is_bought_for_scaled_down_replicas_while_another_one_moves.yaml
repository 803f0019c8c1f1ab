expect:
  reaches: ["kubectl scale statefulset", "operator: evicts"]
  at_most: {unused_cents: 20, extra_evictions: 10}
seed: 1798872386
clusters: 3
boot_seconds: 45
pod_demand: true
steering: false
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 3, price_per_hour: 0.27, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: Deployment, name: w0, replicas: 3, container: {resources: {requests: {cpu: "500m", memory: "128Mi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-a}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 1, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [1, {kind: StatefulSet, name: w2, replicas: 10, container: {resources: {requests: {cpu: "500m", memory: "4Gi"}}}, spec: {priorityClassName: priority-100, terminationGracePeriodSeconds: 900, tolerations: [{key: dedicated, operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [2, {kind: Deployment, name: w3, replicas: 3, container: {resources: {requests: {cpu: "5", memory: "128Mi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w3}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}}]
  - apply: [2, {kind: Deployment, name: w4, replicas: 6, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - settle
  - restart: [shard, 40]
  - wait: 0
  - drift
  - wait: 91
  - restart: [shard, 5]
  - kubectl: [2, "scale deployment w3 --replicas=7"]
  - wait: 54
  - kubectl: [1, "scale statefulset w2 --replicas=14"]
  - wait: 1
  - kubectl: [1, "scale statefulset w2 --replicas=5"]
  - wait: 1
  - drift
  - wait: 141
  - restart: [shard, 1]
