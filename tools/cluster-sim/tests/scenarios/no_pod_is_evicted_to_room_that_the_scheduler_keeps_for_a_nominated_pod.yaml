expect:
  reaches: ["is Unschedulable", "proposes to reclaim"]
  at_most: {unused_cents: 5}
seed: 1798856572
clusters: 3
boot_seconds: 10
pod_demand: true
steering: false
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 3, price_per_hour: 0.27, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [0, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "300m"}, type: Container}]}}]
  - apply: [0, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 7, annotations: {kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w0}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 3, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-a}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 4, annotations: {kubelet.example/stops-in: "1000h"}, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 3, container: {ports: [{containerPort: 9090, hostPort: 9090}], resources: {requests: {cpu: "500m", memory: "4Gi"}}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: w4}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}}}]
  - apply: [2, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 5, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w6}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w6}}}}]}]
  - apply: [2, {kind: Deployment, name: w7, replicas: 3, annotations: {kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "3", memory: "128Mi"}}}}]
  - settle
  - kubectl: [1, "delete deployment w2"]
  - wait: 1
  - kubectl: [0, "scale deployment w0 --replicas=0"]
  - wait: 119
  - kubectl: [0, "scale deployment w0 --replicas=0"]
  - wait: 104
  - wait: 116
  - kubectl: [2, "delete deployment w7"]
  - wait: 2
  - manifest: [2, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 255
  - kubectl: [2, "delete resourcequota strict"]
  - wait: 13
  - fault: [2, node_deleted, 13]
  - wait: 10
  - apply: [1, {kind: Deployment, name: w20, replicas: 6, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - wait: 103
  - restart: [{pod_controller: 1}, 1]
  - wait: 2
  - kubectl: [1, "scale deployment w3 --replicas=2"]
  - wait: 33
