expect:
  reaches: ["Node/node-002: the node is not needed"]
seed: 941
clusters: 2
boot_seconds: 2
pod_demand: true
steering: false
fleet:
  - {name: general, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {limits: {cpu: "40"}, template: {spec: {requirements: []}}, weight: 1}}]
  - kubectl: [1, "delete deployment w2"]
  - wait: 25
  - restart: [{operator: 1}, 5]
  - kubectl: [1, "scale statefulset w3 --replicas=14"]
  - apply: [1, {kind: Deployment, name: service, replicas: 3, container: {resources: {requests: {cpu: "3"}}}}]
  - wait: 120
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: renamed}, spec: {disruption: {drift: true}, minNodes: 3, template: {spec: {requirements: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-b]}], terminationGracePeriod: "1m"}}, weight: 1}}]
  - kubectl: [1, "delete capacitypool main"]
