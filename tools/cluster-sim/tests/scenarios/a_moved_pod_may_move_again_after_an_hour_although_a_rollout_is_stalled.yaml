expect:
  reaches: ["so soon after an earlier move", "BigFleetReplacementBlocked"]
  at_most: {unused_cents: 1}
seed: 7002099
clusters: 3
boot_seconds: 45
pod_demand: false
steering: true
plan_millis: 116
fleet:
  - {name: general, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 9, interruption_probability: 0.0, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, capacity_type: on-demand, count: 9, interruption_probability: 0.0, price_per_hour: 0.27, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6i.xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.0864, resources: {cpu: "3920m", memory: "14162Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m1.small-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.01496, resources: {cpu: "940m", memory: "1166Mi", pods: "8"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8gd.large-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.03625, resources: {cpu: "1930m", memory: "3055Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7a.medium-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.05132, resources: {cpu: "940m", memory: "1451Mi", pods: "8"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m9g.large-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.09784, resources: {cpu: "1930m", memory: "6514Mi", pods: "59"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g4ad.4xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.37281, resources: {cpu: "15890m", memory: "59946Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i7i.8xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.08727, resources: {cpu: "31850m", memory: "239554Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7i.2xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.357, resources: {cpu: "7910m", memory: "14162Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i3en.metal-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 10.848, resources: {cpu: "95690m", memory: "718987Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x8g.24xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 9.3792, resources: {cpu: "95690m", memory: "1446378Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6gd.xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.0553, resources: {cpu: "3920m", memory: "6525Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8gd.24xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 5.53536, resources: {cpu: "95690m", memory: "355203Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6g.large-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.02788, resources: {cpu: "1930m", memory: "3055Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6gd.4xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.9216, resources: {cpu: "15890m", memory: "118253Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6i.24xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.33632, resources: {cpu: "95690m", memory: "355262Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8g.large-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.08976, resources: {cpu: "1930m", memory: "6844Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6g.12xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.42432, resources: {cpu: "47810m", memory: "87943Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8ib.12xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 4.00992, resources: {cpu: "47810m", memory: "175017Mi", pods: "590"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c5n.xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.11232, resources: {cpu: "3920m", memory: "8952Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8gn.4xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 1.164, resources: {cpu: "15890m", memory: "57632Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7i.metal-24xl-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.22522, resources: {cpu: "95690m", memory: "173400Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m7i.metal-24xl-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.33056, resources: {cpu: "95690m", memory: "355262Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r7a.xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.13085, resources: {cpu: "3920m", memory: "29317Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i2.4xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.9207, resources: {cpu: "15890m", memory: "112629Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6idn.2xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.44549, resources: {cpu: "7910m", memory: "59627Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6idn.large-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.0541, resources: {cpu: "1930m", memory: "6903Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6idn.metal-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.75069, resources: {cpu: "127610m", memory: "965243Mi", pods: "394"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6gd.large-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.03917, resources: {cpu: "1930m", memory: "14422Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5d.8xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.85248, resources: {cpu: "31850m", memory: "239554Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8in.16xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 4.35456, resources: {cpu: "63770m", memory: "109776Mi", pods: "1010"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8gd.48xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 11.07072, resources: {cpu: "191450m", memory: "718928Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6gd.16xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.63898, resources: {cpu: "63770m", memory: "112720Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8azn.24xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 9.91008, resources: {cpu: "95690m", memory: "352259Mi", pods: "1010"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5d.24xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 6.912, resources: {cpu: "95690m", memory: "718987Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8gb.xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.291, resources: {cpu: "3920m", memory: "14103Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8g.8xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45957, resources: {cpu: "31850m", memory: "118253Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6i.24xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 4.608, resources: {cpu: "95690m", memory: "355262Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8idn.16xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 7.50304, resources: {cpu: "63770m", memory: "473501Mi", pods: "1010"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6in.4xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.9072, resources: {cpu: "15890m", memory: "27381Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i3.large-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.156, resources: {cpu: "1930m", memory: "13770Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {template: {spec: {requirements: []}}, weight: 10}}]
  - apply: [0, {kind: StatefulSet, name: w0, replicas: 3, container: {resources: {requests: {cpu: "1500m", memory: "128Mi"}}}}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 3, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, container: {resources: {requests: {cpu: "100m", memory: "64Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w1}}, topologyKey: topology.kubernetes.io/zone}]}}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [1, {kind: StatefulSet, name: w4, replicas: 3, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "3", memory: "128Mi"}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - settle
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {template: {spec: {requirements: []}}, weight: 50}}]
  - drift
  - wait: 119
  - apply: [0, {kind: Deployment, name: w28, replicas: 6, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "4152m", memory: "10600Mi", nvidia.com/gpu: "1"}}}}]
