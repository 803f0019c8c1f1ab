expect:
  reaches: ["BigFleetScaleDownCancelled"]
seed: 392
clusters: 3
boot_seconds: 2
pod_demand: true
steering: false
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 3, labels: {example.com/generation: "4"}, price_per_hour: 0.11, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: spot, capacity_type: spot, count: 3, interruption_probability: 0.05, price_per_hour: 0.15, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - manifest: [1, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "1500m"}, type: Container}]}}]
  - apply: [1, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [2, {kind: Deployment, name: anchor, replicas: 1, container: {resources: {requests: {cpu: "100m"}}}}]
  - manifest: [2, {kind: CronJob, apiVersion: batch/v1, metadata: {name: periodic}, spec: {jobTemplate: {spec: {parallelism: 1, template: {metadata: {labels: {app: periodic}}, spec: {containers: [{name: c, command: [sleep, "2"], image: "app:1", resources: {requests: {cpu: "0"}}}], restartPolicy: Never}}}}, schedule: "* * * * *"}}]
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 2, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "5", memory: "10Gi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [1, {kind: StatefulSet, name: w2, replicas: 2, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w2}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 4, container: {resources: {requests: {cpu: "1500m", memory: "128Mi"}}}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 3, container: {resources: {requests: {cpu: "1", memory: "128Mi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w4}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}]}}]
  - apply: [2, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 1, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "100m", memory: "1Gi", nvidia.com/gpu: "1"}}}, spec: {tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w6}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w6}}}}]}]
  - apply: [2, {kind: Deployment, name: w7, replicas: 10, container: {resources: {requests: {cpu: "500m", memory: "10Gi"}}}, spec: {terminationGracePeriodSeconds: 900, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w7}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}]}}]
  - apply: [2, {kind: StatefulSet, name: w8, replicas: 1, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "3", memory: "128Mi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - settle
  - request: [2, 14]
  - wait: 26
  - drift
  - wait: 54
  - restart: [{operator: 1}, 1]
  - restart: [{operator: 2}, 1]
  - restart: [shard, 5]
  - wait: 6
  - kubectl: [1, "scale deployment w3 --replicas=7"]
  - wait: 28
  - restart: [{pod_controller: 1}, 1]
  - wait: 2
