expect:
  reaches: ["a node's pods fit on no others"]
  at_most: {unused_cents: 5, excused_cents: 0}
seed: 1798861135
clusters: 2
boot_seconds: 10
pod_demand: false
steering: true
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 12, price_per_hour: 0.27, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8gn.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.948, resources: {cpu: "15890m", memory: "27322Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i8g.metal-24xl-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 9.06048, resources: {cpu: "95690m", memory: "718928Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6i.24xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.2648, resources: {cpu: "95690m", memory: "173400Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c5ad.12xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 2.064, resources: {cpu: "47810m", memory: "88002Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m2.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.98, resources: {cpu: "7910m", memory: "61858Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m1.xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.1085, resources: {cpu: "3920m", memory: "13215Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h1.8xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.61776, resources: {cpu: "31850m", memory: "118312Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6gd.metal-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 2.6051, resources: {cpu: "63770m", memory: "112720Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i3en.24xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 10.848, resources: {cpu: "95690m", memory: "718987Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8id.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.52208, resources: {cpu: "7910m", memory: "28657Mi", pods: "118"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i8ge.metal-48xl-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 24.2626, resources: {cpu: "191450m", memory: "1441527Mi", pods: "1178"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c5n.9xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.79704, resources: {cpu: "35840m", memory: "88002Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: im4gn.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 2.91034, resources: {cpu: "31850m", memory: "118253Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m5ad.12xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.31016, resources: {cpu: "47810m", memory: "178933Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6id.metal-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 7.5936, resources: {cpu: "127610m", memory: "476504Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6gn.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.10714, resources: {cpu: "7910m", memory: "14103Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m7a.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.23184, resources: {cpu: "3920m", memory: "14162Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8i.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.21168, resources: {cpu: "3920m", memory: "13502Mi", pods: "118"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m7a.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.20866, resources: {cpu: "7910m", memory: "29317Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6i.16xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 3.072, resources: {cpu: "63770m", memory: "234021Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: p5.48xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 55.04, resources: {cpu: "191450m", memory: "1938410Mi", nvidia.com/gpu: "8", pods: "100"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c4.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.591, resources: {cpu: "35840m", memory: "53903Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6i.large-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.096, resources: {cpu: "1930m", memory: "6903Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: is4gen.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 4.6104, resources: {cpu: "31850m", memory: "178874Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6i.metal-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.47456, resources: {cpu: "127610m", memory: "476504Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7i.metal-24xl-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 4.7124, resources: {cpu: "95690m", memory: "173400Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8gn.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.3644, resources: {cpu: "3920m", memory: "29258Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8ib.12xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 5.0208, resources: {cpu: "47810m", memory: "356879Mi", pods: "590"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6a.16xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.83462, resources: {cpu: "63770m", memory: "476504Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a1.medium-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.0255, resources: {cpu: "940m", memory: "1392Mi", pods: "8"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6in.metal-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.67357, resources: {cpu: "127610m", memory: "965243Mi", pods: "394"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m5zn.12xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.66492, resources: {cpu: "47810m", memory: "173400Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m7g.4xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.24806, resources: {cpu: "15890m", memory: "57632Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6a.16xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.94003, resources: {cpu: "63770m", memory: "234021Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6gn.xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.06566, resources: {cpu: "3920m", memory: "6525Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8ine.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.6804, resources: {cpu: "7910m", memory: "13502Mi", pods: "118"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6idn.32xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 12.50496, resources: {cpu: "127610m", memory: "965243Mi", pods: "394"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x1e.32xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 26.688, resources: {cpu: "127610m", memory: "3694939Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i3en.3xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.43392, resources: {cpu: "11900m", memory: "89938Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i8g.xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.11669, resources: {cpu: "3920m", memory: "29258Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - apply: [0, {kind: StatefulSet, name: w0, replicas: 7, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "100m", memory: "128Mi"}}}, spec: {priorityClassName: priority-100}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 1, container: {resources: {requests: {cpu: "70m", memory: "200Mi"}}}}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 4, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "11300m", memory: "49152Mi", nvidia.com/gpu: "1"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w2}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 4, container: {resources: {requests: {cpu: "32000m", memory: "49152Mi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 3, container: {ports: [{containerPort: 9090, hostPort: 9090}], resources: {requests: {cpu: "100m", memory: "64Mi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w4}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w4}}}}]}]
  - apply: [1, {kind: Deployment, name: w5, replicas: 10, container: {resources: {requests: {cpu: "300m", memory: "256Mi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-b}}}]
  - wait: 7
  - kubectl: [1, "scale deployment w4 --replicas=0"]
  - wait: 94
  - kubectl: [0, "scale statefulset w0 --replicas=0"]
  - wait: 7
  - settle
  - restart: [{pod_controller: 1}, 40]
  - wait: 24
  - restart: [shard, 1]
  - wait: 5
