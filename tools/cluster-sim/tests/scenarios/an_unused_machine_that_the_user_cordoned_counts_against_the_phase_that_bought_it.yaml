expect:
  reaches: ["kubectl cordon", "provider: Drain"]
  at_most: {unused_cents: 15}
seed: 1798854883
clusters: 2
boot_seconds: 45
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 12, price_per_hour: 0.27, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: spot, capacity_type: spot, count: 12, interruption_probability: 0.05, price_per_hour: 0.15, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - apply: [0, {kind: Deployment, name: anchor, replicas: 1, container: {resources: {requests: {cpu: "100m"}}}}]
  - manifest: [0, {kind: CronJob, apiVersion: batch/v1, metadata: {name: periodic}, spec: {jobTemplate: {spec: {parallelism: 1, template: {metadata: {labels: {app: periodic}}, spec: {containers: [{name: c, command: [sleep, "25"], image: "app:1", resources: {requests: {cpu: "0"}}}], restartPolicy: Never}}}}, schedule: "* * * * *"}}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 3, container: {resources: {requests: {cpu: "1500m", memory: "10Gi"}}}}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 3, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "1500m", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: w1}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}}}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 3, container: {resources: {requests: {cpu: "1", memory: "10Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w2}}, topologyKey: topology.kubernetes.io/zone}]}}, tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 4, container: {resources: {requests: {cpu: "100m", memory: "128Mi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w3}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 4, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "1500m", memory: "10Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w4}}, topologyKey: kubernetes.io/hostname}]}}}}]
  - wait: 66
  - fault: [1, node_cordoned, 3]
  - wait: 12
  - apply: [1, {kind: Deployment, name: hopeless8, replicas: 2, container: {resources: {requests: {cpu: "1"}}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: hopeless8}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}, nodeSelector: {pool: misspelt}}}]
  - wait: 126
  - kubectl: [0, "delete deployment w0"]
  - wait: 2
  - manifest: [0, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 233
  - kubectl: [0, "delete resourcequota strict"]
  - wait: 2
  - kubectl: [0, "scale deployment w2 --replicas=1"]
  - wait: 47
  - settle
  - kubectl: [1, "scale deployment w3 --replicas=0"]
  - wait: 45
  - kubectl: [1, "scale deployment w4 --replicas=1"]
  - wait: 0
  - apply: [0, {kind: Deployment, name: hopeless19, replicas: 2, annotations: {kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "1"}}}, spec: {nodeSelector: {pool: misspelt}}}]
  - wait: 51
  - break_new_pods: [1, w3]
  - kubectl: [0, "delete deployment w1"]
  - wait: 0
  - kubectl: [1, "scale deployment w3 --replicas=0"]
  - wait: 2
  - manifest: [1, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 305
  - kubectl: [1, "delete resourcequota strict"]
  - wait: 56
  - kubectl: [1, "delete deployment w4"]
  - wait: 101
  - settle
  - kubectl: [1, "scale deployment w3 --replicas=0"]
  - wait: 15
  - restart: [shard, 40]
  - wait: 14
  - break_new_pods: [0, w2]
  - kubectl: [0, "delete deployment w2"]
  - wait: 1
  - fault: [1, node_deleted, 2]
  - wait: 0
