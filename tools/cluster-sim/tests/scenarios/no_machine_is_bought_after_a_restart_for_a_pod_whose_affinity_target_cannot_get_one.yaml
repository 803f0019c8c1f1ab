expect:
  reaches: ["is Unschedulable", "BigFleetNoMachine"]
  at_most: {unused_cents: 15}
seed: 1918
clusters: 3
boot_seconds: 45
pod_demand: true
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 12, price_per_hour: 0.78, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g7.24xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 14.25664, resources: {cpu: "95690m", memory: "346715Mi", nvidia.com/gpu: "4", pods: "1514"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8gd.large-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.05291, resources: {cpu: "1930m", memory: "14422Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8gd.12xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.88566, resources: {cpu: "47810m", memory: "178874Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8idn.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.93788, resources: {cpu: "7910m", memory: "58967Mi", pods: "118"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7a.32xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.57655, resources: {cpu: "127610m", memory: "234021Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g4ad.16xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 3.468, resources: {cpu: "63770m", memory: "239554Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: trn1.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.34937, resources: {cpu: "7910m", memory: "29317Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8in.24xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 6.53184, resources: {cpu: "95690m", memory: "170397Mi", pods: "1010"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8ib.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.4184, resources: {cpu: "3920m", memory: "28657Mi", pods: "118"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8a.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.48688, resources: {cpu: "7910m", memory: "28217Mi", pods: "158"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7gd.medium-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.0454, resources: {cpu: "940m", memory: "1392Mi", pods: "8"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8idb.48xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 22.50912, resources: {cpu: "191450m", memory: "1437890Mi", pods: "1514"}, zones: [zone-a, zone-b, zone-c]}
  - {name: u-3tb1.56xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 27.3, resources: {cpu: "223370m", memory: "2906869Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: t3.medium-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.0416, resources: {cpu: "1930m", memory: "3246Mi", pods: "17"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6a.metal-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.98288, resources: {cpu: "191450m", memory: "355262Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: d3en.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.35734, resources: {cpu: "7910m", memory: "29757Mi", pods: "18"}, zones: [zone-a, zone-b, zone-c]}
  - {name: z1d.large-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.05394, resources: {cpu: "1930m", memory: "14481Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6gd.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.1808, resources: {cpu: "3920m", memory: "14103Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6gd.xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.0553, resources: {cpu: "3920m", memory: "6525Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8a.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.94752, resources: {cpu: "31850m", memory: "116574Mi", pods: "392"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c3.large-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.105, resources: {cpu: "1930m", memory: "2878Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c5n.metal-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 3.888, resources: {cpu: "71750m", memory: "173400Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x2gd.12xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 1.2024, resources: {cpu: "47810m", memory: "724461Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m7i-flex.4xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.29877, resources: {cpu: "15890m", memory: "57691Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: d3.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.999, resources: {cpu: "7910m", memory: "60067Mi", pods: "18"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6i.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.384, resources: {cpu: "7910m", memory: "29317Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6g.medium-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.0504, resources: {cpu: "940m", memory: "7075Mi", pods: "8"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m7a.4xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.37094, resources: {cpu: "15890m", memory: "57691Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x8i.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.43766, resources: {cpu: "3920m", memory: "58967Mi", pods: "118"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8gd.medium-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.04899, resources: {cpu: "940m", memory: "1392Mi", pods: "8"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7a.metal-48xl-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 2.26629, resources: {cpu: "191450m", memory: "355262Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i3en.24xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 10.848, resources: {cpu: "95690m", memory: "718987Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c5n.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.432, resources: {cpu: "7910m", memory: "18898Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7gn.metal-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 1.5575, resources: {cpu: "63770m", memory: "112720Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8in.metal-48xl-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 14.37005, resources: {cpu: "191450m", memory: "346715Mi", pods: "1514"}, zones: [zone-a, zone-b, zone-c]}
  - {name: t2.large-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.03341, resources: {cpu: "1930m", memory: "6837Mi", pods: "35"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8g.xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.07305, resources: {cpu: "3920m", memory: "29258Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c4.4xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.35024, resources: {cpu: "15890m", memory: "25487Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7i.12xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.87822, resources: {cpu: "47810m", memory: "88002Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m9g.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.19568, resources: {cpu: "3920m", memory: "13443Mi", pods: "118"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - apply: [0, {kind: Deployment, name: w0, replicas: 2, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, container: {resources: {requests: {cpu: "200m", memory: "64Mi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}}}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 2, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "4000m", memory: "31250Mi", nvidia.com/gpu: "1"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}}}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 7, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "11300m", memory: "49152Mi", nvidia.com/gpu: "1"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}]}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 5, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "12000m", memory: "24576Mi", nvidia.com/gpu: "1"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-c}}}]
  - apply: [1, {kind: StatefulSet, name: w4, replicas: 2, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w3}}, topologyKey: topology.kubernetes.io/zone}]}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [1, {kind: Deployment, name: w5, replicas: 3, container: {resources: {requests: {cpu: "100m", memory: "64Mi"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}]}}]
  - apply: [2, {kind: StatefulSet, name: w6, replicas: 1, container: {resources: {requests: {cpu: "5", memory: "10Gi"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}]}}]
  - apply: [2, {kind: Deployment, name: w7, replicas: 5, container: {resources: {requests: {cpu: "32000m", memory: "49152Mi"}}}}]
  - apply: [2, {kind: Deployment, name: w8, replicas: 2, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "11908m", memory: "47104Mi", nvidia.com/gpu: "1"}}}, spec: {priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - settle
  - kubectl: [2, "scale deployment w8 --replicas=0"]
  - wait: 90
  - apply: [2, {kind: Deployment, name: w12, replicas: 5, container: {resources: {requests: {cpu: "12500m", memory: "57344Mi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w12}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - wait: 108
  - apply: [2, {kind: Deployment, name: w14, replicas: 1, container: {resources: {requests: {cpu: "100m", memory: "64Mi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w14}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}}]
  - wait: 2
  - wait: 177
  - restart: [{operator: 0}, 1]
  - wait: 15
  - kubectl: [1, "delete deployment w5"]
  - wait: 57
  - apply: [0, {kind: Deployment, name: hopeless21, replicas: 2, container: {resources: {requests: {cpu: "1"}}}, spec: {volumes: [{name: d, persistentVolumeClaim: {claimName: missing}}]}}]
  - wait: 95
  - kubectl: [0, "scale deployment w0 --replicas=7"]
  - wait: 22
