expect:
  reaches: ["the pool extra is limited to 1 machine", "its new machine has not joined yet"]
  at_most: {extra_evictions: 1}
seed: 1799129222
clusters: 3
boot_seconds: 2
pod_demand: true
steering: false
plan_millis: 167
fleet:
  - {name: general, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 3, interruption_probability: 0.0, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, capacity_type: on-demand, count: 3, interruption_probability: 0.0, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [2, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {template: {spec: {requirements: []}}, weight: 50}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {template: {spec: {requirements: [{key: bigfleet.lucy.sh/capacity-type, operator: In, values: [on-demand]}]}}, weight: 10}}]
  - wait: 40
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: team}, spec: {limits: {cpu: "40"}, template: {metadata: {labels: {team: data}}, spec: {requirements: [], taints: [{effect: NoSchedule, key: team, value: data}]}}, weight: 1}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {limits: {nodes: "1"}, template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: In, values: [general, arm]}]}}, weight: 50}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {limits: {nodes: "2"}, template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: In, values: [general, small]}]}}, weight: 10}}]
  - manifest: [2, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: team}, spec: {disruption: {drift: true}, template: {metadata: {labels: {team: data}}, spec: {requirements: [{key: bigfleet.lucy.sh/capacity-type, operator: In, values: [on-demand]}], taints: [{effect: NoSchedule, key: team, value: data}], terminationGracePeriod: "1m"}}, weight: 50}}]
  - wait: 40
  - wait: 3
  - apply: [0, {kind: Deployment, name: w1, replicas: 1, annotations: {kubelet.example/stops-in: "1000h"}, container: {resources: {requests: {cpu: "5", memory: "128Mi"}}}}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 4, annotations: {kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - wait: 3
  - apply: [1, {kind: Deployment, name: w4, replicas: 2, container: {resources: {requests: {cpu: "5", memory: "10Gi"}}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: w4}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}, tolerations: [{key: dedicated, operator: Exists}]}}]
  - apply: [1, {kind: Deployment, name: w5, replicas: 5, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w4}}, topologyKey: kubernetes.io/hostname}]}}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - manifest: [2, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {disruption: {drift: true}, minNodes: 2, template: {spec: {requirements: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-c]}], terminationGracePeriod: "1m"}}, weight: 1}}]
  - apply: [1, {kind: Deployment, name: w6, replicas: 1, container: {resources: {requests: {cpu: "1500m", memory: "10Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w6}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - apply: [2, {kind: Deployment, name: w7, replicas: 4, annotations: {kubelet.example/stops-in: "1000h"}, container: {resources: {requests: {cpu: "3", memory: "4Gi"}}}}]
  - settle
  - apply: [0, {kind: Deployment, name: peak, replicas: 4, container: {resources: {requests: {cpu: "5"}}}}]
  - apply: [0, {kind: Deployment, name: small0, replicas: 1, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}}]
  - apply: [0, {kind: Deployment, name: small1, replicas: 1, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}}]
  - apply: [0, {kind: Deployment, name: small2, replicas: 1, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}}]
  - apply: [0, {kind: Deployment, name: small3, replicas: 1, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}}]
  - wait: 30
  - manifest: [0, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - kubectl: [0, "delete deployment peak"]
  - wait: 218
  - kubectl: [0, "delete resourcequota strict"]
  - pause: true
  - drift
  - wait: 342
  - pause: false
  - kubectl: [0, "rollout restart deployment w2"]
  - wait: 108
  - apply: [1, {kind: Deployment, name: w11, replicas: 3, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "3", memory: "4Gi", nvidia.com/gpu: "1"}}}, spec: {priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {template: {spec: {requirements: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-a]}]}}, weight: 1}}]
  - wait: 3
  - apply: [1, {kind: StatefulSet, name: w13, replicas: 1, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w13}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w13}}}}]}]
  - apply: [1, {kind: Pod, name: p15, replicas: 1, container: {resources: {requests: {cpu: "500m"}}}}]
  - wait: 97
  - lose_metadata
  - restart: [shard, 1]
  - manifest: [2, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {minNodes: 2, template: {spec: {requirements: []}}, weight: 1}}]
  - wait: 40
  - apply: [1, {kind: Job, name: p20, replicas: 1, container: {command: [sleep, "269"], resources: {requests: {cpu: "2"}}}, spec: {restartPolicy: Never}}]
  - wait: 105
