expect:
  reaches: ["operator: evicts"]
  at_most: {unused_cents: 5}
seed: 9247
clusters: 2
boot_seconds: 10
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: spot, capacity_type: spot, count: 12, interruption_probability: 0.05, price_per_hour: 0.15, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 12, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - apply: [0, {kind: Deployment, name: w0, replicas: 3, container: {resources: {requests: {cpu: "3", memory: "4Gi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}}}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 1, container: {resources: {requests: {cpu: "3", memory: "128Mi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-a}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 6, container: {resources: {requests: {cpu: "100m", memory: "4Gi"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}]}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 4, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {terminationGracePeriodSeconds: 200}}]
  - settle
  - apply: [0, {kind: Deployment, name: w5, replicas: 3, container: {resources: {requests: {cpu: "3", memory: "4Gi"}}}, spec: {priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w5}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w5}}}}]}]
  - wait: 1
  - kubectl: [0, "scale deployment w5 --replicas=1"]
  - wait: 17
  - apply: [1, {kind: Deployment, name: w9, replicas: 1, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w3}}, topologyKey: topology.kubernetes.io/zone}]}}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - wait: 2
  - kubectl: [0, "delete deployment w1"]
  - wait: 49
  - apply: [0, {kind: Job, name: p13, replicas: 2, container: {command: [sleep, "312"], resources: {requests: {cpu: "2"}}}, spec: {restartPolicy: Never}}]
  - wait: 11
  - wait: 137
  - apply: [1, {kind: Deployment, name: w16, replicas: 9, container: {resources: {}}, spec: {priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w16}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w16}}}}]}]
  - wait: 11
  - apply: [0, {kind: Deployment, name: w18, replicas: 10, container: {resources: {requests: {cpu: "100m", memory: "4Gi"}}}, spec: {priorityClassName: priority-100, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w18}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - wait: 30
  - wait: 164
  - restart: [shard, 40]
  - wait: 6
  - kubectl: [1, "scale deployment w9 --replicas=0"]
  - wait: 118
  - apply: [0, {kind: StatefulSet, name: w25, replicas: 1, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "5", memory: "4Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w25}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w25}}}}]}]
  - wait: 15
  - kubectl: [1, "scale deployment w9 --replicas=0"]
  - wait: 117
  - fault: [1, never_joins, 7]
  - wait: 3
