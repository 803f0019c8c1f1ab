expect:
  reaches: ["other machines of its replacement are joining"]
seed: 1799378434
clusters: 1
boot_seconds: 2
pod_demand: true
steering: true
fleet:
  - {name: general, count: 8, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-c, zone-b]}
  - {name: large, count: 1, price_per_hour: 2.4, resources: {cpu: "24", memory: "96Gi", pods: "110"}, zones: [zone-a]}
steps:
  - apply: [0, {kind: Deployment, name: keeper, replicas: 1, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "500m"}}}}]
  - apply: [0, {kind: Deployment, name: db, replicas: 1, container: {resources: {requests: {cpu: "7"}}}}]
  - wait: 30
  - apply: [0, {kind: Deployment, name: api, replicas: 1, container: {resources: {requests: {cpu: "7"}}}}]
  - wait: 30
  - kubectl: [0, "annotate node node-002 karpenter.sh/do-not-disrupt=true"]
  - apply: [0, {kind: Deployment, name: batch, replicas: 1, container: {resources: {requests: {cpu: "9"}}}}]
  - wait: 30
  - kubectl: [0, "delete deployment batch"]
  - wait: 35
  - apply: [0, {kind: Deployment, name: web, replicas: 11, container: {resources: {requests: {cpu: "2"}}}}]
  - outage: [zone-b, 360]
  - kubectl: [0, "delete deployment db"]
  - kubectl: [0, "annotate node node-002 karpenter.sh/do-not-disrupt-"]
