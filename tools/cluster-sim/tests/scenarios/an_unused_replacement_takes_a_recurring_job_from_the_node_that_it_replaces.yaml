expect:
  reaches: ["apply \"CronJob\"", "provider: Drain"]
  at_most: {unused_cents: 15}
seed: 1798804266
clusters: 3
boot_seconds: 2
pod_demand: true
steering: false
fleet:
  - {name: general, count: 9, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 9, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 9, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 9, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 9, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [1, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "1500m"}, type: Container}]}}]
  - apply: [1, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: Deployment, name: anchor, replicas: 1, container: {resources: {requests: {cpu: "100m"}}}}]
  - manifest: [1, {kind: CronJob, apiVersion: batch/v1, metadata: {name: periodic}, spec: {jobTemplate: {spec: {parallelism: 1, template: {metadata: {labels: {app: periodic}}, spec: {containers: [{name: c, command: [sleep, "10"], image: "app:1", resources: {requests: {cpu: "0"}}}], restartPolicy: Never}}}}, schedule: "* * * * *"}}]
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 10, annotations: {kubelet.example/stops-in: "1s"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 10, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-c}}}]
  - apply: [1, {kind: StatefulSet, name: w3, replicas: 2, container: {resources: {requests: {cpu: "3", memory: "4Gi"}}}, spec: {priorityClassName: priority-100, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w3}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [2, {kind: Deployment, name: w4, replicas: 4, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "3", memory: "128Mi"}}}, spec: {nodeSelector: {kubernetes.io/arch: arm64}}}]
  - apply: [2, {kind: Deployment, name: w5, replicas: 6, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w5}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - settle
  - restart: [{pod_controller: 1}, 5]
  - wait: 19
  - kubectl: [1, "delete statefulset w3"]
  - wait: 0
  - wait: 127
  - kubectl: [2, "scale deployment w4 --replicas=9"]
  - wait: 29
  - apply: [1, {kind: Deployment, name: hopeless14, replicas: 2, container: {resources: {requests: {cpu: "1"}}}, spec: {tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}], volumes: [{name: d, persistentVolumeClaim: {claimName: missing}}]}}]
  - wait: 11
  - restart: [shard, 1]
  - wait: 28
  - settle
  - kubectl: [2, "scale deployment w4 --replicas=11"]
  - wait: 2
  - manifest: [2, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 316
  - kubectl: [2, "delete resourcequota strict"]
  - wait: 111
  - apply: [0, {kind: Deployment, name: w21, replicas: 5, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w21}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - wait: 3
  - kubectl: [2, "scale deployment w4 --replicas=12"]
  - wait: 10
  - kubectl: [2, "scale deployment w4 --replicas=15"]
  - wait: 36
  - restart: [shard, 5]
  - wait: 37
  - restart: [{pod_controller: 1}, 1]
  - wait: 36
