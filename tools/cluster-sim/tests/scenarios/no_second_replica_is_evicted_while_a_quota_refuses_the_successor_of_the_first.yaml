expect:
  reaches: ["the replacement of an evicted pod was not created"]
seed: 2
clusters: 3
boot_seconds: 10
pod_demand: true
steering: true
fleet:
  - {name: general, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "4"}, price_per_hour: 0.11, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - disruption_file: "evictionCost: 0"
  - enable_renewals
  - disruption_file: "{evictionCost: 0, drift: true, budgets: [{nodes: 2, reasons: [drifted, requested, cheaper]}]}"
  - manifest: [2, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "300m"}, type: Container}]}}]
  - apply: [2, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 8, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}, terminationGracePeriodSeconds: 900}}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 4, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "3", memory: "10Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-b]}]}]}}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 1, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, container: {resources: {requests: {cpu: "500m", memory: "128Mi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w0}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 3, annotations: {kubelet.example/starts-in: "45s"}, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "100m", memory: "1Gi", nvidia.com/gpu: "1"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w3}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w3}}}}]}]
  - apply: [2, {kind: Deployment, name: w4, replicas: 8, annotations: {kubelet.example/crashes: "yes"}, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-a]}]}]}}}}}]
  - settle
  - apply: [0, {kind: Deployment, name: peak, replicas: 4, container: {resources: {requests: {cpu: "5"}}}}]
  - wait: 120
  - apply: [0, {kind: Deployment, name: small0, replicas: 1, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}}]
  - apply: [0, {kind: Deployment, name: small1, replicas: 1, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}}]
  - apply: [0, {kind: Deployment, name: small2, replicas: 1, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}}]
  - apply: [0, {kind: Deployment, name: small3, replicas: 1, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}}]
  - wait: 30
  - manifest: [0, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - kubectl: [0, "delete deployment peak"]
  - wait: 303
  - kubectl: [0, "delete resourcequota strict"]
  - kubectl: [1, "scale deployment w3 --replicas=0"]
  - wait: 0
  - restart: [{operator: 1}, 5]
  - wait: 9
  - apply: [0, {kind: Deployment, name: w10, replicas: 4, container: {resources: {requests: {cpu: "500m", memory: "4Gi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w10}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w10}}}}]}]
  - wait: 116
  - wait: 77
  - request: [2, 9]
  - wait: 136
  - restart: [{operator: 2}, 40]
  - lose_metadata
  - restart: [shard, 1]
  - wait: 6
  - kubectl: [0, "delete deployment w0"]
  - wait: 1
  - apply: [1, {kind: Deployment, name: w18, replicas: 3, annotations: {kubelet.example/stops-in: "1000h"}, container: {resources: {requests: {cpu: "1500m", memory: "4Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w18}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}}]
  - wait: 33
  - apply: [1, {kind: Deployment, name: hopeless20, replicas: 1, container: {resources: {requests: {cpu: "500"}}}}]
  - wait: 103
  - apply: [2, {kind: Deployment, name: w22, replicas: 8, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w22}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w22}}}}]}]
  - request: [0, 1]
  - wait: 37
  - restart: [shard, 40]
  - wait: 2
