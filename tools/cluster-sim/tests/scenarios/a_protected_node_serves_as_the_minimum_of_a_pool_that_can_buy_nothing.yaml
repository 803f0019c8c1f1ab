expect:
  reaches: ["deletes node-001"]
  at_most: {joins: 3}
seed: 1
clusters: 1
boot_seconds: 10
pod_demand: true
steering: false
fleet:
  - {name: general, count: 2, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, labels: {bigfleet.lucy.sh/single-use: "true"}}
  - {name: small, count: 3, price_per_hour: 0.11, resources: {cpu: "2", memory: "8Gi", pods: "110"}, labels: {bigfleet.lucy.sh/single-use: "true"}}
steps:
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {minNodes: 1, disruption: {drift: true}}}]
  - apply: [0, {kind: Deployment, name: web, replicas: 2, container: {resources: {requests: {cpu: "800m"}}}}]
  - wait: 60
  - apply: [0, {kind: Deployment, name: service, replicas: 1, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "7500m"}}}}]
  - wait: 120
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: other}, spec: {}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {minNodes: 1, disruption: {drift: true}, template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: In, values: [genral]}]}}}}]
  - settle
