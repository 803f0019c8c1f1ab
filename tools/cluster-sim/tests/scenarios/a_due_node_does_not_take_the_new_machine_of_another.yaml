expect:
  reaches: ["being replaced (requested"]
seed: 671
clusters: 2
boot_seconds: 2
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, price_per_hour: 0.11, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 12, price_per_hour: 0.27, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - manifest: [0, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "300m"}, type: Container}]}}]
  - apply: [0, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 6, annotations: {kubelet.example/crashes: "yes"}, container: {resources: {requests: {cpu: "500m", memory: "128Mi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}}}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 3, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w2}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w2}}}}]}]
  - settle
  - apply: [1, {kind: Deployment, name: p4, replicas: 1, annotations: {bigfleet.lucy.sh/reclamation-penalty: "10000000"}, container: {resources: {requests: {cpu: "1"}}}}]
  - wait: 12
  - kubectl: [1, "scale deployment w2 --replicas=8"]
  - wait: 0
  - request: [0, 9]
  - wait: 58
  - restart: [shard, 1]
  - kubectl: [1, "delete deployment w2"]
  - wait: 1
  - apply: [1, {kind: Job, name: p10, replicas: 3, container: {command: [sleep, "109"], resources: {requests: {cpu: "2"}}}, spec: {restartPolicy: Never}}]
  - drift
  - wait: 97
  - restart: [shard, 5]
  - wait: 0
