expect:
  reaches: ["a pool allows the machine", "provider: Drain"]
  at_most: {unused_cents: 5}
seed: 1798870583
clusters: 2
boot_seconds: 45
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 12, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 12, price_per_hour: 0.78, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 12, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: team}, spec: {template: {metadata: {labels: {team: data}}, spec: {requirements: [], taints: [{effect: NoSchedule, key: team, value: data}]}}, weight: 50}}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {limits: {nodes: "1"}, template: {spec: {requirements: []}}, weight: 10}}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {limits: {nodes: "2"}, template: {spec: {requirements: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-b]}]}}, weight: 1}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: NotIn, values: [general]}]}}, weight: 50}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {template: {spec: {requirements: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-a]}]}}, weight: 1}}]
  - wait: 3
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 1, container: {resources: {}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w1}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w1}}}}]}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 3, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "1", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w2}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 2, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "5", memory: "10Gi", nvidia.com/gpu: "1"}}}, spec: {tolerations: [{key: team, operator: Exists}]}}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {template: {spec: {requirements: []}}, weight: 1}}]
  - wait: 40
  - apply: [1, {kind: Deployment, name: w5, replicas: 3, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {nodeSelector: {kubernetes.io/arch: amd64}}}]
  - settle
  - kubectl: [0, "delete deployment w1"]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {limits: {nodes: "0"}, template: {spec: {requirements: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-c]}]}}, weight: 1}}]
  - wait: 40
  - wait: 14
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {limits: {nodes: "2"}, template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: NotIn, values: [arm]}]}}, weight: 10}}]
  - wait: 3
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: team}, spec: {limits: {nodes: "1"}, template: {metadata: {labels: {team: data}}, spec: {requirements: [], taints: [{effect: NoSchedule, key: team, value: data}]}}, weight: 10}}]
  - wait: 40
  - kubectl: [0, "scale deployment w2 --replicas=8"]
  - wait: 0
  - settle
  - kubectl: [0, "delete capacitypool team"]
  - wait: 40
  - kubectl: [0, "scale deployment w2 --replicas=2"]
  - wait: 22
  - kubectl: [1, "delete deployment w4"]
  - wait: 0
  - apply: [1, {kind: Deployment, name: w16, replicas: 4, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-a]}]}]}}}}}]
  - wait: 10
