expect:
  reaches: ["the provider loses its metadata", "its node was deleted", "the pool main is limited to 2 machines"]
  at_most: {unused_cents: 5, extra_evictions: 1}
seed: 53
clusters: 2
boot_seconds: 45
pod_demand: true
steering: false
plan_millis: 0
fleet:
  - {name: general, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - manifest: [0, {kind: Service, metadata: {name: web}, spec: {type: LoadBalancer}}]
  - apply: [0, {kind: Deployment, name: anchor, replicas: 1, container: {resources: {requests: {cpu: "100m"}}}}]
  - manifest: [0, {kind: CronJob, apiVersion: batch/v1, metadata: {name: periodic}, spec: {jobTemplate: {spec: {parallelism: 1, template: {metadata: {labels: {app: periodic}}, spec: {containers: [{name: c, command: [sleep, "10"], image: "app:1", resources: {requests: {cpu: "0"}}}], restartPolicy: Never}}}}, schedule: "* * * * *"}}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {limits: {nodes: "3"}, template: {spec: {requirements: [{key: bigfleet.lucy.sh/capacity-type, operator: In, values: [on-demand]}]}}, weight: 1}}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {disruption: {drift: true}, template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: NotIn, values: [small]}], terminationGracePeriod: "3m"}}, weight: 10}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {limits: {nodes: "2"}, template: {spec: {requirements: [{key: bigfleet.lucy.sh/capacity-type, operator: In, values: [on-demand]}]}}, weight: 1}}]
  - wait: 3
  - apply: [0, {kind: StatefulSet, name: w0, replicas: 6, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 1, container: {resources: {requests: {cpu: "5", memory: "128Mi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-c]}]}]}}}, terminationGracePeriodSeconds: 900}}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 2, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "5", memory: "10Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w2}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - settle
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {disruption: {drift: true}, template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: NotIn, values: [small]}], terminationGracePeriod: "3m"}}, weight: 10}}]
  - apply: [1, {kind: Deployment, name: service, replicas: 2, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "3"}}}}]
  - wait: 120
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {disruption: {budgets: [{duration: "1h", nodes: "1", schedule: "0 9 * * *", timeZone: Europe/Pari}], drift: true}, template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: NotIn, values: [small]}], terminationGracePeriod: "3m"}}, weight: 10}}]
  - wait: 9
  - wait: 40
  - kubectl: [1, "scale deployment service --replicas=0"]
  - wait: 260
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {disruption: {drift: true}, template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: NotIn, values: [small]}], terminationGracePeriod: "3m"}}, weight: 10}}]
  - wait: 3
  - kubectl: [1, "scale deployment w2 --replicas=6"]
  - wait: 0
  - lose_metadata
  - restart: [shard, 1]
  - wait: 130
  - fault: [0, node_deleted, 10]
  - request: [1, 1]
  - wait: 29
  - drift
  - wait: 141
  - restart: [{operator: 0}, 40]
  - restart: [shard, 1]
  - wait: 8
  - settle
  - fault: [1, node_cordoned, 15]
  - wait: 7
  - lose_metadata
  - restart: [shard, 1]
  - wait: 55
  - restart: [shard, 5]
  - wait: 114
  - kubectl: [1, "scale deployment w2 --replicas=11"]
  - wait: 2
  - lose_metadata
  - restart: [shard, 1]
  - wait: 15
  - apply: [1, {kind: Deployment, name: w24, replicas: 10, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "500m", memory: "10Gi"}}}, spec: {priorityClassName: priority-100, tolerations: [{key: team, operator: Exists}], topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w24}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - wait: 26
