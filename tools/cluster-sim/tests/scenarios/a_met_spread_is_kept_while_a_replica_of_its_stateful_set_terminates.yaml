expect:
  reaches: ["operator: evicts"]
seed: 1798858288
clusters: 3
boot_seconds: 45
pod_demand: true
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 12, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5n.4xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.63176, resources: {cpu: "15890m", memory: "118312Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m5dn.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 2.176, resources: {cpu: "31850m", memory: "118312Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: p5.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 6.88, resources: {cpu: "15890m", memory: "240830Mi", nvidia.com/gpu: "1", pods: "118"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r7iz.metal-16xl-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 6.5472, resources: {cpu: "63770m", memory: "476504Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8gn.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 1.164, resources: {cpu: "15890m", memory: "57632Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g7e.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 5.26824, resources: {cpu: "31850m", memory: "236562Mi", nvidia.com/gpu: "1", pods: "506"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7a.24xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 4.92672, resources: {cpu: "95690m", memory: "173400Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7a.16xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.18241, resources: {cpu: "63770m", memory: "112779Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6i.xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.068, resources: {cpu: "3920m", memory: "6584Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6gd.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.6144, resources: {cpu: "15890m", memory: "27322Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c5.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.34, resources: {cpu: "7910m", memory: "14162Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: d3en.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 2.103, resources: {cpu: "15890m", memory: "59847Mi", pods: "38"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c4.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.591, resources: {cpu: "35840m", memory: "53903Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r3.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.23275, resources: {cpu: "7910m", memory: "56786Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6id.xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.1512, resources: {cpu: "3920m", memory: "29317Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5n.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.33972, resources: {cpu: "7910m", memory: "59627Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8gd.large-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.14696, resources: {cpu: "1930m", memory: "14422Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r7iz.8xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.86304, resources: {cpu: "31850m", memory: "239554Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i8g.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.21278, resources: {cpu: "7910m", memory: "59568Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x2gd.16xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 5.344, resources: {cpu: "63770m", memory: "961411Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6id.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.6128, resources: {cpu: "31850m", memory: "57691Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5dn.metal-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.36272, resources: {cpu: "95690m", memory: "718987Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i8g.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 2.7456, resources: {cpu: "31850m", memory: "239495Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m5.24xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.152, resources: {cpu: "95690m", memory: "355262Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m5n.12xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 2.856, resources: {cpu: "47810m", memory: "178933Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6in.24xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 8.36784, resources: {cpu: "95690m", memory: "718987Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: d3en.8xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.34584, resources: {cpu: "31850m", memory: "120028Mi", pods: "78"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8id.metal-96xl-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 21.28896, resources: {cpu: "382970m", memory: "710440Mi", pods: "1514"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r7gd.16xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 1.21929, resources: {cpu: "63770m", memory: "476445Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m5.8xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.47616, resources: {cpu: "31850m", memory: "118312Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: inf1.24xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 4.721, resources: {cpu: "95690m", memory: "177976Mi", pods: "321"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8g.4xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.31104, resources: {cpu: "15890m", memory: "118253Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m7i.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.8064, resources: {cpu: "15890m", memory: "57691Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8id.32xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 10.64448, resources: {cpu: "127610m", memory: "952923Mi", pods: "1514"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i7i.24xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 2.44633, resources: {cpu: "95690m", memory: "718987Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5d.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.36288, resources: {cpu: "7910m", memory: "59627Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8i-flex.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.42432, resources: {cpu: "31850m", memory: "54853Mi", pods: "492"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g4ad.16xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.59528, resources: {cpu: "63770m", memory: "239554Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6a.large-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.0765, resources: {cpu: "1930m", memory: "3114Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7a.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.20528, resources: {cpu: "3920m", memory: "6584Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [0, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "300m"}, type: Container}]}}]
  - apply: [0, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 7, container: {resources: {requests: {cpu: "12500m", memory: "57344Mi"}}}, spec: {priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w0}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w0}}}}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 1, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false", kubelet.example/stops-in: "1s"}, container: {resources: {requests: {cpu: "5", memory: "4Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 1, container: {resources: {requests: {cpu: "300m", memory: "256Mi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}, tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}}]
  - apply: [2, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [2, {kind: StatefulSet, name: w4, replicas: 8, container: {resources: {requests: {cpu: "1", memory: "128Mi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w4}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}]}}]
  - settle
  - kubectl: [2, "scale statefulset w4 --replicas=10"]
  - wait: 0
  - apply: [2, {kind: Deployment, name: w8, replicas: 3, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "8000m", memory: "30517Mi", nvidia.com/gpu: "1"}}}}]
  - wait: 0
  - apply: [1, {kind: Job, name: p10, replicas: 1, container: {command: [sleep, "100"], resources: {requests: {cpu: "2"}}}, spec: {restartPolicy: Never}}]
  - wait: 40
  - wait: 188
  - restart: [{operator: 2}, 40]
  - wait: 24
  - apply: [0, {kind: Pod, name: p15, replicas: 1, container: {resources: {requests: {cpu: "500m"}}}}]
  - wait: 33
  - kubectl: [2, "scale deployment w8 --replicas=1"]
  - wait: 9
