expect:
  reaches: ["it was bought with the first tainted machine"]
seed: 1798817687
clusters: 3
boot_seconds: 10
pod_demand: false
steering: false
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 3, labels: {example.com/generation: "4"}, price_per_hour: 0.11, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 3, price_per_hour: 0.78, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 3, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 4, container: {resources: {requests: {cpu: "3", memory: "4Gi"}}}, spec: {priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 3, container: {resources: {requests: {cpu: "5", memory: "128Mi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w2}}, topologyKey: topology.kubernetes.io/zone}]}}, tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 5, container: {resources: {requests: {cpu: "1500m", memory: "4Gi"}}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: w3}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w3}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w3}}}}]}]
  - apply: [1, {kind: StatefulSet, name: w4, replicas: 4, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "1500m", memory: "10Gi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-b}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [2, {kind: StatefulSet, name: w5, replicas: 2, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w5}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w5}}}}]}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 2, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w6}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - apply: [2, {kind: Deployment, name: w7, replicas: 1, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "3", memory: "10Gi"}}}, spec: {nodeSelector: {kubernetes.io/arch: arm64}}}]
  - settle
  - apply: [2, {kind: Deployment, name: w9, replicas: 8, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w5}}, topologyKey: topology.kubernetes.io/zone}]}}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - drift
  - wait: 55
  - restart: [{operator: 2}, 1]
  - wait: 121
  - break_new_pods: [2, w5]
  - kubectl: [1, "scale deployment w3 --replicas=2"]
  - wait: 2
  - break_new_pods: [1, w3]
  - kubectl: [2, "delete statefulset w5"]
  - wait: 9
  - request: [1, 6]
  - wait: 50
  - restart: [{operator: 1}, 40]
  - restart: [{operator: 1}, 40]
  - wait: 95
