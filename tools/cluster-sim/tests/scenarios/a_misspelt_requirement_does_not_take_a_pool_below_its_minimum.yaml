expect:
  reaches: ["node-002 is Ready", "520.00s c0 >>> apply \"CapacityPool\""]
  at_most: {joins: 2}
seed: 14
clusters: 1
boot_seconds: 10
pod_demand: true
steering: false
fleet:
  - {name: general, count: 6, labels: {bigfleet.lucy.sh/single-use: "true"}}
steps:
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {minNodes: 2, disruption: {drift: true}}}]
  - wait: 120
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {minNodes: 2, disruption: {drift: true}, template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: In, values: [genral]}]}}}}]
  - wait: 400
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {minNodes: 2, disruption: {drift: true}}}]
