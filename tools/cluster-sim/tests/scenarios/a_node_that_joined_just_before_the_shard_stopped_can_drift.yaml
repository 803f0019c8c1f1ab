expect:
  reaches: ["being replaced (drifted"]
  at_most: {extra_evictions: 3}
seed: 1052
clusters: 3
boot_seconds: 2
pod_demand: true
steering: false
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 3, labels: {example.com/generation: "4"}, price_per_hour: 0.11, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 3, price_per_hour: 0.78, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: Deployment, name: w0, replicas: 2, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w0}}, topologyKey: kubernetes.io/hostname}]}}}}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 3, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 1, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "3", memory: "10Gi", nvidia.com/gpu: "1"}}}}]
  - apply: [2, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [2, {kind: Deployment, name: w4, replicas: 8, container: {resources: {requests: {cpu: "100m", memory: "128Mi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w4}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w4}}}}]}]
  - wait: 112
  - kubectl: [2, "scale deployment w4 --replicas=11"]
  - wait: 12
  - restart: [shard, 1]
  - wait: 2
  - kubectl: [1, "scale deployment w2 --replicas=0"]
  - wait: 21
  - fault: [0, kubelet_dies, 12]
  - wait: 18
  - apply: [2, {kind: Deployment, name: w14, replicas: 3, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, container: {ports: [{containerPort: 9090, hostPort: 9090}], resources: {requests: {cpu: "100m", memory: "10Gi"}}}}]
  - wait: 2
  - settle
  - restart: [{operator: 2}, 1]
  - wait: 49
  - kubectl: [0, "scale deployment w0 --replicas=7"]
  - wait: 11
  - restart: [{pod_controller: 2}, 1]
  - wait: 2
  - wait: 85
  - kubectl: [1, "scale deployment w2 --replicas=1"]
  - wait: 98
  - restart: [{pod_controller: 1}, 1]
  - wait: 2
  - kubectl: [0, "scale deployment w0 --replicas=3"]
  - drift
  - wait: 59
  - restart: [{operator: 1}, 1]
  - wait: 104
  - restart: [shard, 40]
  - drift
  - wait: 54
  - restart: [shard, 40]
  - wait: 99
