expect:
  reaches: ["BigFleetScaleDownCancelled"]
seed: 5607
clusters: 2
boot_seconds: 2
pod_demand: false
steering: false
fleet:
  - {name: general, count: 9, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 9, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 9, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: spot, capacity_type: spot, count: 9, interruption_probability: 0.05, price_per_hour: 0.15, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 2, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 3, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, container: {resources: {requests: {cpu: "3", memory: "4Gi"}}}, spec: {nodeSelector: {kubernetes.io/arch: arm64}}}]
  - apply: [0, {kind: Deployment, name: w3, replicas: 3, container: {resources: {requests: {cpu: "1500m", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w1}}, topologyKey: kubernetes.io/hostname}]}}}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: StatefulSet, name: w5, replicas: 3, annotations: {kubelet.example/crashes: "yes"}, container: {resources: {requests: {cpu: "5", memory: "4Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}}}]
  - apply: [1, {kind: StatefulSet, name: w6, replicas: 1, annotations: {kubelet.example/stops-in: "1000h"}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-a]}]}]}}}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w6}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w6}}}}]}]
  - settle
  - kubectl: [1, "scale statefulset w6 --replicas=2"]
  - wait: 58
  - apply: [1, {kind: Deployment, name: w10, replicas: 2, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "5", memory: "128Mi"}}}, spec: {priorityClassName: priority-100, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w10}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - wait: 9
  - kubectl: [0, "scale deployment w2 --replicas=0"]
  - wait: 2
  - lose_metadata
  - restart: [shard, 1]
  - wait: 4
  - kubectl: [1, "scale statefulset w6 --replicas=0"]
  - wait: 1
  - kubectl: [0, "scale deployment w3 --replicas=8"]
  - wait: 0
