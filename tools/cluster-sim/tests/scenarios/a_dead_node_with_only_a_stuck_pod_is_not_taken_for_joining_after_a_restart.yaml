expect:
  reaches: ["kubelet-off=yes", "kill Operator"]
seed: 1798866071
clusters: 3
boot_seconds: 10
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 1, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}}}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 4, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "3", memory: "128Mi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 1, annotations: {kubelet.example/stops-in: "1000h"}, container: {resources: {}}}]
  - apply: [2, {kind: Deployment, name: w5, replicas: 3, annotations: {kubelet.example/starts-in: "45s"}, container: {ports: [{containerPort: 9090, hostPort: 9090}], resources: {requests: {cpu: "1500m", memory: "128Mi"}}}}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 1, annotations: {kubelet.example/crashes: "yes"}, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "100m", memory: "10Gi", nvidia.com/gpu: "1"}}}, spec: {priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [2, {kind: Deployment, name: w7, replicas: 5, annotations: {kubelet.example/crashes: "yes"}, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-c]}]}]}}}}}]
  - wait: 31
  - fault: [1, kubelet_dies, 13]
  - wait: 2
  - kubectl: [1, "scale deployment w4 --replicas=0"]
  - wait: 2
  - manifest: [1, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 285
  - drift
  - wait: 45
  - restart: [shard, 1]
  - kubectl: [1, "delete resourcequota strict"]
  - wait: 2
  - apply: [2, {kind: Job, name: p13, replicas: 1, container: {command: [sleep, "290"], resources: {requests: {cpu: "2"}}}, spec: {restartPolicy: Never}}]
  - wait: 0
  - kubectl: [0, "rollout restart deployment w2"]
  - wait: 3
  - wait: 98
  - apply: [2, {kind: Pod, name: p18, replicas: 1, container: {resources: {requests: {cpu: "500m"}}}}]
  - wait: 17
  - kubectl: [1, "scale deployment w4 --replicas=4"]
  - wait: 20
  - restart: [{pod_controller: 0}, 40]
  - wait: 125
