expect:
  reaches: ["kubelet-off=yes", "its machine never joins"]
  at_most: {unused_cents: 20}
seed: 1798818194
clusters: 2
boot_seconds: 10
pod_demand: true
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 12, price_per_hour: 0.78, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 12, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 4, container: {resources: {requests: {cpu: "100m", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w1}}, topologyKey: kubernetes.io/hostname}]}}}}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 7, container: {resources: {requests: {cpu: "100m", memory: "4Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w2}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w2}}}}]}]
  - apply: [0, {kind: Deployment, name: w3, replicas: 3, container: {resources: {requests: {cpu: "5", memory: "10Gi"}}}, spec: {nodeSelector: {kubernetes.io/arch: arm64}}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: StatefulSet, name: w5, replicas: 8, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-a]}]}]}}}}}]
  - wait: 32
  - fault: [1, kubelet_dies, 13]
  - wait: 25
  - kubectl: [0, "scale deployment w3 --replicas=0"]
  - wait: 40
  - kubectl: [0, "scale deployment w2 --replicas=10"]
  - wait: 14
  - kubectl: [1, "scale statefulset w5 --replicas=1"]
  - wait: 2
  - settle
  - fault: [0, node_cordoned, 15]
  - wait: 51
  - kubectl: [0, "scale deployment w2 --replicas=14"]
  - wait: 2
  - apply: [1, {kind: Deployment, name: w20, replicas: 6, container: {resources: {requests: {cpu: "1500m", memory: "10Gi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-c}, priorityClassName: priority-1000, terminationGracePeriodSeconds: 200}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - wait: 102
  - restart: [{operator: 0}, 5]
  - drift
  - wait: 128
  - restart: [{operator: 0}, 1]
  - wait: 36
