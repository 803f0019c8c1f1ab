expect:
  reaches: ["nothing recreated an ownerless pod"]
seed: 1799424914
clusters: 2
boot_seconds: 2
pod_demand: false
steering: true
plan_millis: 260
fleet:
  - {name: general, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, capacity_type: on-demand, count: 9, interruption_probability: 0.0, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - apply: [0, {kind: Deployment, name: w1, replicas: 2, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "1", memory: "128Mi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w1}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w1}}}}]}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {disruption: {drift: true}, limits: {cpu: "40"}, template: {spec: {requirements: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-c]}], terminationGracePeriod: "1m"}}, weight: 50}}]
  - wait: 40
  - kubectl: [0, "scale deployment w1 --replicas=0"]
  - wait: 128
  - kubectl: [0, "scale deployment w1 --replicas=3"]
  - settle
  - apply: [0, {kind: Pod, name: p20, replicas: 1, container: {resources: {requests: {cpu: "500m"}}}}]
  - kubectl: [0, "scale deployment w1 --replicas=0"]
  - drift
