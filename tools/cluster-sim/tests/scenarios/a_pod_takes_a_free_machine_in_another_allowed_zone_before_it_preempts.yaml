expect:
  reaches: ["is Unschedulable", "provider: Create"]
seed: 1798856790
clusters: 3
boot_seconds: 45
pod_demand: true
steering: true
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [2, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "1500m"}, type: Container}]}}]
  - apply: [2, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [2, {kind: Deployment, name: anchor, replicas: 1, container: {resources: {requests: {cpu: "100m"}}}}]
  - manifest: [2, {kind: CronJob, apiVersion: batch/v1, metadata: {name: periodic}, spec: {jobTemplate: {spec: {parallelism: 1, template: {metadata: {labels: {app: periodic}}, spec: {containers: [{name: c, command: [sleep, "10"], image: "app:1", resources: {requests: {cpu: "0"}}}], restartPolicy: Never}}}}, schedule: "* * * * *"}}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 4, annotations: {kubelet.example/stops-in: "4s"}, container: {resources: {requests: {cpu: "1500m", memory: "4Gi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-c}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w0}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w0}}}}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 2, annotations: {kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "5", memory: "10Gi"}}}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 1, annotations: {kubelet.example/stops-in: "1000h"}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {priorityClassName: priority-1000, terminationGracePeriodSeconds: 5, tolerations: [{key: dedicated, operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [1, {kind: StatefulSet, name: w4, replicas: 1, annotations: {kubelet.example/starts-in: "150s"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1500m", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w4}}, topologyKey: kubernetes.io/hostname}]}}, priorityClassName: priority-1000}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [1, {kind: Deployment, name: w5, replicas: 4, container: {resources: {requests: {cpu: "1", memory: "4Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w5}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}}]
  - apply: [2, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [2, {kind: Deployment, name: w7, replicas: 9, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, container: {resources: {requests: {cpu: "500m", memory: "128Mi"}}}, spec: {priorityClassName: priority-100, tolerations: [{key: dedicated, operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - wait: 152
  - lose_metadata
  - restart: [shard, 1]
  - wait: 6
  - kubectl: [1, "rollout restart deployment w5"]
  - wait: 124
  - kubectl: [1, "delete statefulset w4"]
  - wait: 2
  - manifest: [1, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 354
  - kubectl: [1, "delete resourcequota strict"]
  - wait: 2
  - settle
  - kubectl: [1, "delete deployment w3"]
  - wait: 13
  - apply: [2, {kind: Pod, name: p19, replicas: 1, container: {resources: {requests: {cpu: "500m"}}}}]
  - wait: 52
  - kubectl: [1, "delete deployment w5"]
  - wait: 10
  - apply: [1, {kind: StatefulSet, name: w23, replicas: 1, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "5", memory: "4Gi", nvidia.com/gpu: "1"}}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: w23}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w23}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w23}}}}]}]
  - wait: 12
  - apply: [2, {kind: Deployment, name: w25, replicas: 1, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w25}}, topologyKey: topology.kubernetes.io/zone}]}}, priorityClassName: priority-100, terminationGracePeriodSeconds: 5}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - wait: 5
