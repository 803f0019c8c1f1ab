expect:
  reaches: ["being replaced (cheaper", "BigFleetScaleDownCancelled"]
seed: 1798785323
clusters: 3
boot_seconds: 10
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 12, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: NotIn, values: [gpu]}]}}, weight: 1}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {limits: {nodes: "0"}, template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: NotIn, values: [arm]}]}}, weight: 50}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {limits: {cpu: "20"}, template: {spec: {requirements: []}}, weight: 50}}]
  - wait: 3
  - apply: [0, {kind: StatefulSet, name: w0, replicas: 3, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "1", memory: "4Gi", nvidia.com/gpu: "1"}}}, spec: {priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {limits: {nodes: "0"}, template: {spec: {requirements: [{key: bigfleet.lucy.sh/capacity-type, operator: In, values: [on-demand]}]}}, weight: 1}}]
  - wait: 3
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 1, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "5", memory: "4Gi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}, priorityClassName: priority-1000}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w1}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w1}}}}]}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 2, container: {resources: {requests: {cpu: "5", memory: "10Gi"}}}, spec: {tolerations: [{key: team, operator: Exists}]}}]
  - kubectl: [1, "delete capacitypool team"]
  - wait: 3
  - kubectl: [0, "delete capacitypool extra"]
  - wait: 40
  - apply: [1, {kind: Deployment, name: w3, replicas: 6, container: {resources: {requests: {cpu: "500m", memory: "4Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}}]
  - apply: [2, {kind: Deployment, name: w4, replicas: 2, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {priorityClassName: priority-1000, tolerations: [{key: dedicated, operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - kubectl: [0, "delete capacitypool main"]
  - wait: 3
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {limits: {nodes: "3"}, template: {spec: {requirements: []}}, weight: 1}}]
  - wait: 40
  - apply: [2, {kind: StatefulSet, name: w5, replicas: 1, container: {ports: [{containerPort: 9090, hostPort: 9090}], resources: {requests: {cpu: "5", memory: "128Mi"}}}, spec: {nodeSelector: {team: data}, tolerations: [{key: team, operator: Exists}]}}]
  - kubectl: [2, "delete capacitypool main"]
  - wait: 3
  - apply: [2, {kind: Deployment, name: w6, replicas: 1, container: {resources: {requests: {cpu: "3", memory: "4Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w6}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}}]
  - wait: 7
  - apply: [0, {kind: Deployment, name: w8, replicas: 1, container: {ports: [{containerPort: 8080, hostPort: 8080}], resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {terminationGracePeriodSeconds: 200}}]
  - wait: 20
  - kubectl: [1, "scale deployment w2 --replicas=0"]
  - wait: 17
  - kubectl: [0, "scale statefulset w1 --replicas=4"]
  - wait: 49
  - settle
  - kubectl: [1, "scale deployment w3 --replicas=11"]
  - wait: 93
  - apply: [2, {kind: Deployment, name: w17, replicas: 7, container: {resources: {requests: {cpu: "1", memory: "4Gi"}}}}]
  - wait: 97
  - kubectl: [0, "delete statefulset w1"]
  - wait: 109
