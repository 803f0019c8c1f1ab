expect:
  reaches: ["kubelet-off=yes", "kill Operator"]
  at_most: {unused_cents: 15}
seed: 1798866743
clusters: 2
boot_seconds: 10
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 12, price_per_hour: 0.78, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 12, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: Deployment, name: w0, replicas: 10, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "1", memory: "4Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}}]
  - apply: [1, {kind: Deployment, name: w1, replicas: 1, container: {resources: {requests: {cpu: "5", memory: "128Mi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}}}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 9, container: {resources: {requests: {cpu: "500m", memory: "10Gi"}}}, spec: {nodeSelector: {kubernetes.io/arch: amd64}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w2}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w2}}}}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 3, container: {ports: [{containerPort: 8080, hostPort: 8080}], resources: {requests: {cpu: "500m", memory: "10Gi"}}}}]
  - settle
  - kubectl: [0, "delete deployment w0"]
  - wait: 121
  - apply: [0, {kind: Deployment, name: w7, replicas: 3, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}]}}]
  - wait: 18
  - kubectl: [1, "delete deployment w3"]
  - wait: 39
  - fault: [0, kubelet_dies, 0]
  - wait: 48
  - restart: [{operator: 1}, 1]
  - wait: 9
  - request: [0, 6]
  - wait: 19
  - restart: [{operator: 0}, 5]
  - settle
  - restart: [shard, 40]
  - wait: 20
  - apply: [1, {kind: Deployment, name: w18, replicas: 8, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "500m", memory: "128Mi"}}}, spec: {priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - wait: 14
  - restart: [{operator: 0}, 1]
  - wait: 37
  - restart: [shard, 1]
  - drift
  - wait: 42
  - restart: [shard, 40]
  - wait: 14
  - kubectl: [1, "scale deployment w18 --replicas=9"]
  - wait: 1
