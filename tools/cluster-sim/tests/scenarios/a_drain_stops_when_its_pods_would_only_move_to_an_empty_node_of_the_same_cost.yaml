expect:
  reaches: ["which is empty and costs no less"]
  at_most: {unused_cents: 15}
seed: 1799392211
clusters: 3
boot_seconds: 10
pod_demand: true
steering: true
plan_millis: 0
fleet:
  - {name: general, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [2, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: NotIn, values: [general]}]}}, weight: 1}}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {template: {spec: {requirements: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-a]}]}}, weight: 50}}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 10, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}}}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 3, container: {resources: {requests: {cpu: "5", memory: "10Gi"}}}, spec: {tolerations: [{key: team, operator: Exists}]}}]
  - apply: [2, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [2, {kind: Deployment, name: w5, replicas: 6, container: {resources: {requests: {cpu: "1", memory: "4Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w5}}, topologyKey: topology.kubernetes.io/zone}]}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w5}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w5}}}}]}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 7, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}}]
  - settle
  - apply: [2, {kind: StatefulSet, name: w10, replicas: 10, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}, spec: {terminationGracePeriodSeconds: 900, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w10}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}}]
  - wait: 95
  - kubectl: [2, "scale deployment w5 --replicas=0"]
  - wait: 126
  - wait: 110
  - kubectl: [2, "scale deployment w6 --replicas=9"]
  - wait: 26
  - kubectl: [2, "scale deployment w6 --replicas=0"]
