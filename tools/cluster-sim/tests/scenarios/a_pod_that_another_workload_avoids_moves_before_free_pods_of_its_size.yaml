expect:
  reaches: ["operator: evicts"]
  at_most: {unused_cents: 15}
seed: 1798907856
clusters: 3
boot_seconds: 45
pod_demand: true
steering: false
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [2, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "300m"}, type: Container}]}}]
  - apply: [2, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 1, container: {resources: {requests: {cpu: "5", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: w0}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}}}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 6, container: {resources: {}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: w1}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}}}]
  - apply: [0, {kind: StatefulSet, name: w2, replicas: 5, container: {resources: {requests: {cpu: "500m", memory: "4Gi"}}}, spec: {priorityClassName: priority-100, tolerations: [{key: dedicated, operator: Exists}], topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w2}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 3, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "100m", memory: "4Gi"}}}}]
  - apply: [1, {kind: StatefulSet, name: w5, replicas: 9, annotations: {kubelet.example/starts-in: "10s"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "500m", memory: "10Gi"}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [1, {kind: Deployment, name: w6, replicas: 3, annotations: {kubelet.example/stops-in: "1s"}, container: {resources: {requests: {cpu: "100m", memory: "4Gi"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}]}}]
  - apply: [2, {kind: Deployment, name: w7, replicas: 3, annotations: {kubelet.example/stops-in: "1s"}, container: {ports: [{containerPort: 8080, hostPort: 8080}], resources: {requests: {cpu: "100m", memory: "1Gi"}}}}]
  - apply: [2, {kind: Deployment, name: w8, replicas: 2, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w8}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - wait: 140
  - kubectl: [0, "delete statefulset w2"]
  - wait: 115
  - apply: [1, {kind: Deployment, name: w12, replicas: 2, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w4}}, topologyKey: kubernetes.io/hostname}]}}}}]
  - wait: 37
  - kubectl: [1, "scale statefulset w5 --replicas=4"]
  - wait: 53
  - settle
  - outage: [zone-b, 641]
  - kubectl: [1, "scale deployment w4 --replicas=0"]
  - wait: 2
  - kubectl: [2, "scale deployment w8 --replicas=7"]
  - wait: 128
  - break_new_pods: [1, w6]
  - kubectl: [0, "delete deployment w0"]
  - wait: 55
  - settle
  - kubectl: [2, "delete deployment w7"]
  - wait: 8
  - kubectl: [0, "rollout restart deployment w1"]
  - wait: 0
  - break_new_pods: [1, w4]
  - kubectl: [0, "scale deployment w1 --replicas=0"]
  - wait: 10
  - kubectl: [1, "scale deployment w4 --replicas=0"]
  - wait: 17
  - apply: [2, {kind: StatefulSet, name: w32, replicas: 3, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "1500m", memory: "4Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}}}]
  - wait: 41
  - apply: [0, {kind: Deployment, name: w34, replicas: 4, container: {resources: {requests: {cpu: "1", memory: "10Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w34}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}}]
  - wait: 53
