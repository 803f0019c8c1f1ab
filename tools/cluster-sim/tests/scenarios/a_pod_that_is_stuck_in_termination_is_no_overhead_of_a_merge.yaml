expect:
  reaches: ["being replaced (cheaper"]
  at_most: {unused_cents: 5}
seed: 1798859479
clusters: 3
boot_seconds: 45
pod_demand: false
steering: false
fleet:
  - {name: general, count: 9, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 9, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 9, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 9, labels: {example.com/generation: "4"}, price_per_hour: 0.11, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [0, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "1500m"}, type: Container}]}}]
  - apply: [0, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - manifest: [2, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "300m"}, type: Container}]}}]
  - apply: [2, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [2, {kind: Deployment, name: anchor, replicas: 1, container: {resources: {requests: {cpu: "100m"}}}}]
  - manifest: [2, {kind: CronJob, apiVersion: batch/v1, metadata: {name: periodic}, spec: {jobTemplate: {spec: {parallelism: 1, template: {metadata: {labels: {app: periodic}}, spec: {containers: [{name: c, command: [sleep, "2"], image: "app:1", resources: {requests: {cpu: "0"}}}], restartPolicy: Never}}}}, schedule: "* * * * *"}}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 4, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "100m", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w0}}, topologyKey: kubernetes.io/hostname}]}}}}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 4, container: {resources: {requests: {cpu: "3", memory: "4Gi"}}}, spec: {terminationGracePeriodSeconds: 5, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w1}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 2, container: {resources: {requests: {cpu: "5", memory: "4Gi"}}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: w2}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}, nodeSelector: {kubernetes.io/arch: arm64}}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 4, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 3, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false", kubelet.example/stops-in: "1000h"}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}}]
  - apply: [2, {kind: StatefulSet, name: w5, replicas: 3, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "1", memory: "128Mi", nvidia.com/gpu: "1"}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - settle
  - break_new_pods: [1, w2]
  - kubectl: [1, "delete deployment w4"]
  - wait: 98
  - apply: [2, {kind: Deployment, name: w9, replicas: 1, container: {resources: {requests: {cpu: "1500m", memory: "10Gi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-a}}}]
  - wait: 111
  - settle
  - kubectl: [0, "scale deployment w1 --replicas=0"]
  - wait: 2
  - manifest: [0, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 228
  - kubectl: [0, "delete resourcequota strict"]
  - wait: 27
  - restart: [{operator: 2}, 1]
  - wait: 2
  - apply: [0, {kind: Deployment, name: w16, replicas: 7, container: {resources: {requests: {cpu: "1", memory: "10Gi"}}}, spec: {nodeSelector: {kubernetes.io/arch: arm64}}}]
  - wait: 129
  - settle
  - apply: [2, {kind: Deployment, name: w19, replicas: 4, container: {resources: {requests: {cpu: "3", memory: "10Gi"}}}, spec: {priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - wait: 53
  - restart: [shard, 5]
  - wait: 1
  - kubectl: [1, "scale deployment w2 --replicas=1"]
  - wait: 19
  - restart: [{pod_controller: 2}, 1]
  - wait: 41
