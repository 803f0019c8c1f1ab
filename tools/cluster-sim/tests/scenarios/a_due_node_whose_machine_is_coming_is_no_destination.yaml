expect:
  reaches: ["being replaced (drifted", "operator: evicts"]
  at_most: {unused_cents: 10}
seed: 2003
clusters: 3
boot_seconds: 2
pod_demand: false
steering: false
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 3, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 3, price_per_hour: 0.78, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 3, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: Deployment, name: w0, replicas: 2, container: {resources: {requests: {cpu: "3", memory: "128Mi"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}]}}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 4, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, container: {resources: {requests: {cpu: "500m", memory: "10Gi"}}}, spec: {priorityClassName: priority-100, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w1}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 7, container: {resources: {}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w3}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w3}}}}]}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 2, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "1", memory: "1Gi", nvidia.com/gpu: "1"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w4}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w4}}}}]}]
  - apply: [1, {kind: Deployment, name: w5, replicas: 4, container: {resources: {requests: {cpu: "500m", memory: "128Mi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w5}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 10, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}}]
  - wait: 130
  - restart: [{operator: 1}, 1]
  - wait: 2
  - apply: [1, {kind: Job, name: p10, replicas: 3, container: {command: [sleep, "209"], resources: {requests: {cpu: "2"}}}, spec: {restartPolicy: Never}}]
  - wait: 29
  - apply: [2, {kind: Deployment, name: w12, replicas: 9, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}}}]
  - wait: 18
  - kubectl: [0, "scale deployment w0 --replicas=3"]
  - wait: 40
  - settle
  - kubectl: [0, "scale deployment w0 --replicas=1"]
  - wait: 8
  - fault: [2, node_deleted, 3]
  - wait: 2
  - settle
  - drift
  - wait: 76
  - restart: [{operator: 2}, 1]
  - kubectl: [0, "delete deployment w0"]
  - wait: 2
  - kubectl: [2, "delete deployment w12"]
  - wait: 25
