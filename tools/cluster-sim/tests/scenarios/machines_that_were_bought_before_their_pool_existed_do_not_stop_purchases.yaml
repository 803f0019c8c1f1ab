expect:
  reaches: ["a pool allows the machine"]
  at_most: {unused_cents: 15}
seed: 1798820817
clusters: 3
boot_seconds: 10
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, price_per_hour: 0.11, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 12, price_per_hour: 0.78, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 12, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [2, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {limits: {nodes: "2"}, template: {spec: {requirements: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-a]}]}}, weight: 1}}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {limits: {cpu: "40"}, template: {spec: {requirements: []}}, weight: 50}}]
  - wait: 3
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 3, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {nodeSelector: {kubernetes.io/arch: amd64}}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: StatefulSet, name: w3, replicas: 4, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: team}, spec: {limits: {nodes: "1"}, template: {metadata: {labels: {team: data}}, spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: NotIn, values: [gpu]}], taints: [{effect: NoSchedule, key: team, value: data}]}}, weight: 10}}]
  - wait: 40
  - apply: [1, {kind: StatefulSet, name: w4, replicas: 5, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1", memory: "10Gi"}}}, spec: {nodeSelector: {team: data}, tolerations: [{key: team, operator: Exists}]}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w4}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w4}}}}]}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {limits: {nodes: "3"}, template: {spec: {requirements: [{key: bigfleet.lucy.sh/capacity-type, operator: In, values: [on-demand]}]}}, weight: 10}}]
  - wait: 40
  - apply: [1, {kind: StatefulSet, name: w5, replicas: 9, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "100m", memory: "128Mi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-a]}]}]}}}, priorityClassName: priority-100, tolerations: [{key: team, operator: Exists}]}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 2, container: {resources: {}}, spec: {nodeSelector: {team: data}, priorityClassName: priority-100, tolerations: [{key: team, operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [2, {kind: Deployment, name: w7, replicas: 6, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "1", memory: "4Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w6}}, topologyKey: topology.kubernetes.io/zone}]}}, nodeSelector: {team: data}, priorityClassName: priority-100, tolerations: [{key: team, operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [2, {kind: StatefulSet, name: w8, replicas: 3, container: {resources: {requests: {cpu: "5", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w8}}, topologyKey: kubernetes.io/hostname}]}}, tolerations: [{key: team, operator: Exists}]}}]
  - settle
  - kubectl: [1, "delete capacitypool extra"]
  - kubectl: [2, "delete capacitypool team"]
  - wait: 40
  - wait: 3
  - kubectl: [1, "scale statefulset w4 --replicas=10"]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {limits: {nodes: "1"}, template: {spec: {requirements: []}}, weight: 10}}]
  - manifest: [2, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: NotIn, values: [gpu]}]}}, weight: 10}}]
  - wait: 3
  - wait: 3
  - wait: 2
  - restart: [{operator: 2}, 1]
  - wait: 1
  - kubectl: [0, "scale statefulset w1 --replicas=0"]
  - wait: 2
  - apply: [1, {kind: Deployment, name: w16, replicas: 1, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {tolerations: [{key: team, operator: Exists}], topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w16}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w16}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w16}}}}]}]
  - wait: 2
  - kubectl: [2, "scale deployment w6 --replicas=0"]
  - wait: 36
  - kubectl: [2, "scale statefulset w8 --replicas=4"]
  - wait: 44
