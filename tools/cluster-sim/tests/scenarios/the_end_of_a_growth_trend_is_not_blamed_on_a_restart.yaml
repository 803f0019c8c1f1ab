expect:
  reaches: ["proposes to reclaim", "restarts cause no action"]
  at_most: {unused_cents: 5}
seed: 1798824072
clusters: 2
boot_seconds: 10
pod_demand: true
steering: false
fleet:
  - {name: general, count: 9, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 9, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 9, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 9, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 2, annotations: {karpenter.sh/do-not-disrupt: "true", kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 2, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-b]}]}]}}}}}]
  - apply: [0, {kind: Deployment, name: w3, replicas: 2, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}}]
  - apply: [1, {kind: StatefulSet, name: w4, replicas: 3, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {ports: [{containerPort: 9090, hostPort: 9090}], resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: w4}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - settle
  - outage: [zone-c, 100]
  - apply: [1, {kind: Deployment, name: hopeless6, replicas: 2, annotations: {kubelet.example/stops-in: "1s"}, container: {resources: {requests: {cpu: "1"}}}, spec: {nodeSelector: {pool: misspelt}}}]
  - wait: 2
  - kubectl: [1, "scale statefulset w4 --replicas=5"]
  - wait: 2
  - manifest: [1, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 273
  - kubectl: [1, "delete resourcequota strict"]
  - wait: 118
  - apply: [1, {kind: StatefulSet, name: w10, replicas: 3, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {}}}]
  - wait: 16
  - apply: [0, {kind: Deployment, name: w12, replicas: 4, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-c}, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w12}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}]}}]
  - wait: 25
  - apply: [1, {kind: Deployment, name: w14, replicas: 6, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "500m", memory: "4Gi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}}}]
  - wait: 44
  - settle
  - restart: [{pod_controller: 0}, 40]
  - wait: 34
  - kubectl: [1, "scale statefulset w10 --replicas=1"]
  - wait: 47
  - kubectl: [1, "scale statefulset w10 --replicas=5"]
  - wait: 28
  - kubectl: [0, "delete deployment w12"]
  - wait: 127
  - apply: [1, {kind: Deployment, name: w25, replicas: 2, annotations: {kubelet.example/stops-in: "4s"}, container: {resources: {requests: {cpu: "3", memory: "128Mi"}}}, spec: {priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - wait: 41
