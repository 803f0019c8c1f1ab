expect:
  reaches: ["apply \"DaemonSet\"", "no machine at half the price"]
seed: 1798815835
clusters: 3
boot_seconds: 10
pod_demand: false
steering: true
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, price_per_hour: 0.11, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 12, price_per_hour: 0.27, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8in.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.27216, resources: {cpu: "3920m", memory: "5924Mi", pods: "118"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c5n.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.432, resources: {cpu: "7910m", memory: "18898Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6in.24xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 2.94054, resources: {cpu: "95690m", memory: "355262Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c5n.large-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.108, resources: {cpu: "1930m", memory: "4298Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m4.16xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 3.2, resources: {cpu: "63770m", memory: "239554Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7g.4xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.1682, resources: {cpu: "15890m", memory: "27322Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c1.medium-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.039, resources: {cpu: "1930m", memory: "1122Mi", pods: "12"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8ib.large-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.13608, resources: {cpu: "1930m", memory: "2575Mi", pods: "78"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6id.4xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.55642, resources: {cpu: "15890m", memory: "118312Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m7i.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.4032, resources: {cpu: "7910m", memory: "29317Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g5g.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.556, resources: {cpu: "7910m", memory: "14103Mi", nvidia.com/gpu: "1", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x2idn.32xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 4.26816, resources: {cpu: "127610m", memory: "1931403Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8a.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.63904, resources: {cpu: "7910m", memory: "58527Mi", pods: "158"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m5dn.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.25024, resources: {cpu: "7910m", memory: "29317Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: is4gen.large-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.1095, resources: {cpu: "1930m", memory: "10633Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: d3.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.998, resources: {cpu: "15890m", memory: "120468Mi", pods: "38"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7a.medium-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.02155, resources: {cpu: "940m", memory: "1451Mi", pods: "8"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7g.metal-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.6264, resources: {cpu: "63770m", memory: "112720Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8a.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.21554, resources: {cpu: "3920m", memory: "6364Mi", pods: "78"}, zones: [zone-a, zone-b, zone-c]}
  - {name: d3en.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 2.103, resources: {cpu: "15890m", memory: "59847Mi", pods: "38"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x1e.32xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 26.688, resources: {cpu: "127610m", memory: "3694939Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8in.32xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 8.70912, resources: {cpu: "127610m", memory: "231018Mi", pods: "1010"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8gd.metal-48xl-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 1.99273, resources: {cpu: "191450m", memory: "718928Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: t4g.large-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.01882, resources: {cpu: "1930m", memory: "6778Mi", pods: "35"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6i.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.384, resources: {cpu: "7910m", memory: "29317Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i7i.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.5101, resources: {cpu: "15890m", memory: "118312Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: t3.nano-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.00109, resources: {cpu: "1930m", memory: "74Mi", pods: "4"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m1.large-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.175, resources: {cpu: "1930m", memory: "6430Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: inf2.xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.1668, resources: {cpu: "3920m", memory: "14162Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8in.large-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.2092, resources: {cpu: "1930m", memory: "13942Mi", pods: "78"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6idn.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.31188, resources: {cpu: "7910m", memory: "29317Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m5ad.8xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.85696, resources: {cpu: "31850m", memory: "118312Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c1.medium-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.13, resources: {cpu: "1930m", memory: "1122Mi", pods: "12"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6g.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 1.088, resources: {cpu: "31850m", memory: "57632Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5ad.large-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.131, resources: {cpu: "1930m", memory: "14481Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i3en.metal-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 2.06112, resources: {cpu: "95690m", memory: "718987Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8gb.16xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 3.792, resources: {cpu: "63770m", memory: "112181Mi", pods: "786"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6id.12xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 2.4192, resources: {cpu: "47810m", memory: "88002Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i7ie.large-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.2599, resources: {cpu: "1930m", memory: "14481Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6gd.metal-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.61328, resources: {cpu: "63770m", memory: "233962Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 2, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 9, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "9810m", memory: "41560Mi", nvidia.com/gpu: "1"}}}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 2, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "9810m", memory: "41560Mi", nvidia.com/gpu: "1"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w2}}, topologyKey: topology.kubernetes.io/zone}]}}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 4, container: {resources: {requests: {cpu: "100m", memory: "220Mi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}}]
  - apply: [2, {kind: Deployment, name: w5, replicas: 3, container: {resources: {requests: {cpu: "300m", memory: "256Mi"}}}}]
  - settle
  - kubectl: [2, "scale deployment w5 --replicas=1"]
  - wait: 0
  - restart: [{pod_controller: 0}, 5]
  - wait: 32
  - restart: [shard, 5]
  - wait: 1
  - kubectl: [2, "rollout restart deployment w5"]
  - wait: 54
  - settle
  - kubectl: [1, "scale deployment w4 --replicas=6"]
  - wait: 105
  - apply: [1, {kind: Deployment, name: hopeless18, replicas: 2, container: {resources: {requests: {cpu: "1"}}}, spec: {volumes: [{name: d, persistentVolumeClaim: {claimName: missing}}]}}]
  - wait: 2
  - apply: [2, {kind: Deployment, name: w20, replicas: 2, container: {resources: {requests: {cpu: "200m", memory: "180Mi"}}}, spec: {nodeSelector: {kubernetes.io/arch: arm64}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - wait: 14
  - kubectl: [1, "scale deployment w4 --replicas=2"]
  - wait: 2
