expect:
  reaches: ["kubectl delete capacitypool"]
  at_most: {unused_cents: 5}
seed: 1798785358
clusters: 3
boot_seconds: 10
pod_demand: true
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 12, price_per_hour: 0.78, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 12, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [2, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {limits: {cpu: "40"}, template: {spec: {requirements: []}}, weight: 1}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: team}, spec: {template: {metadata: {labels: {team: data}}, spec: {requirements: [], taints: [{effect: NoSchedule, key: team, value: data}]}}, weight: 1}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {template: {spec: {requirements: []}}, weight: 50}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {limits: {cpu: "40"}, template: {spec: {requirements: [{key: bigfleet.lucy.sh/capacity-type, operator: In, values: [on-demand]}]}}, weight: 1}}]
  - wait: 3
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {template: {spec: {requirements: [{key: bigfleet.lucy.sh/capacity-type, operator: In, values: [on-demand]}]}}, weight: 10}}]
  - wait: 3
  - kubectl: [1, "delete capacitypool extra"]
  - wait: 3
  - apply: [0, {kind: Deployment, name: w1, replicas: 6, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}}}]
  - apply: [0, {kind: StatefulSet, name: w2, replicas: 6, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w2}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w2}}}}]}]
  - apply: [1, {kind: StatefulSet, name: w3, replicas: 1, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {ports: [{containerPort: 9090, hostPort: 9090}], resources: {requests: {cpu: "100m", memory: "10Gi"}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [2, {kind: Deployment, name: w4, replicas: 2, container: {resources: {requests: {cpu: "1500m", memory: "128Mi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w4}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w4}}}}]}]
  - apply: [2, {kind: Deployment, name: w5, replicas: 2, container: {resources: {requests: {cpu: "5", memory: "4Gi"}}}, spec: {priorityClassName: priority-1000, tolerations: [{key: dedicated, operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w5}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w5}}}}]}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: team}, spec: {limits: {nodes: "2"}, template: {metadata: {labels: {team: data}}, spec: {requirements: [{key: bigfleet.lucy.sh/capacity-type, operator: In, values: [on-demand]}], taints: [{effect: NoSchedule, key: team, value: data}]}}, weight: 1}}]
  - kubectl: [1, "delete capacitypool team"]
  - wait: 3
  - wait: 40
  - apply: [2, {kind: Deployment, name: w6, replicas: 3, container: {ports: [{containerPort: 8080, hostPort: 8080}], resources: {requests: {cpu: "500m", memory: "4Gi"}}}}]
  - wait: 167
  - kubectl: [1, "delete statefulset w3"]
  - wait: 46
  - manifest: [2, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: team}, spec: {template: {metadata: {labels: {team: data}}, spec: {requirements: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-a]}], taints: [{effect: NoSchedule, key: team, value: data}]}}, weight: 1}}]
  - wait: 3
  - kubectl: [2, "scale deployment w6 --replicas=0"]
  - wait: 106
  - apply: [2, {kind: Deployment, name: hopeless12, replicas: 1, container: {resources: {requests: {cpu: "500"}}}}]
  - wait: 94
  - kubectl: [2, "scale deployment w4 --replicas=3"]
  - manifest: [2, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {template: {spec: {requirements: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-b]}]}}, weight: 50}}]
  - wait: 40
  - wait: 27
  - restart: [{pod_controller: 1}, 5]
  - wait: 11
  - lose_metadata
  - restart: [shard, 1]
  - wait: 17
