expect:
  reaches: ["kubectl delete node", "kill Operator"]
seed: 1798856807
clusters: 2
boot_seconds: 45
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - manifest: [1, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "1500m"}, type: Container}]}}]
  - apply: [1, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 1, annotations: {kubelet.example/stops-in: "1000h"}, container: {resources: {requests: {cpu: "5", memory: "10Gi"}}}, spec: {priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 1, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w1}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w1}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w1}}}}]}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 2, container: {resources: {requests: {cpu: "5", memory: "128Mi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 2, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "3", memory: "10Gi"}}}, spec: {priorityClassName: priority-100, tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - settle
  - fault: [1, node_deleted, 0]
  - wait: 0
  - kubectl: [0, "rollout restart deployment w1"]
  - wait: 60
  - apply: [1, {kind: Deployment, name: hopeless9, replicas: 2, container: {resources: {requests: {cpu: "1"}}}, spec: {nodeSelector: {pool: misspelt}}}]
  - wait: 95
  - settle
  - kubectl: [0, "scale deployment w0 --replicas=3"]
  - wait: 56
  - kubectl: [1, "scale deployment w2 --replicas=0"]
  - wait: 55
  - kubectl: [0, "delete deployment w1"]
  - wait: 39
  - kubectl: [0, "scale deployment w0 --replicas=0"]
  - wait: 0
  - request: [0, 1]
  - wait: 83
  - restart: [shard, 40]
  - settle
  - restart: [shard, 5]
  - wait: 19
  - kubectl: [0, "rollout restart deployment w0"]
  - wait: 101
  - restart: [{operator: 1}, 40]
  - wait: 11
  - apply: [0, {kind: Deployment, name: w27, replicas: 1, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w27}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - wait: 2
  - apply: [0, {kind: Deployment, name: p29, replicas: 1, annotations: {bigfleet.lucy.sh/reclamation-penalty: "10000000", kubelet.example/crashes: "yes"}, container: {resources: {requests: {cpu: "1"}}}}]
  - wait: 121
  - request: [0, 9]
  - wait: 107
  - restart: [{operator: 0}, 5]
  - fault: [0, node_deleted, 12]
  - wait: 7
