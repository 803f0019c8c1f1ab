expect:
  reaches: ["waits for a node whose drain was cancelled"]
seed: 1799134924
clusters: 3
boot_seconds: 2
pod_demand: true
steering: false
plan_millis: 0
fleet:
  - {name: general, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, price_per_hour: 0.78, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: In, values: [general, arm]}]}}, weight: 1}}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 7, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w0}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w0}}}}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 6, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1500m", memory: "4Gi"}}}, spec: {terminationGracePeriodSeconds: 200, tolerations: [{key: dedicated, operator: Exists}]}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 3, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w3}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w3}}}}]}]
  - settle
  - apply: [0, {kind: Deployment, name: peak, replicas: 5, container: {resources: {requests: {cpu: "5"}}}}]
  - wait: 120
  - apply: [0, {kind: Deployment, name: small0, replicas: 1, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}}]
  - wait: 30
  - manifest: [0, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - kubectl: [0, "delete deployment peak"]
  - wait: 600
  - kubectl: [0, "delete resourcequota strict"]
