expect:
  reaches: ["being replaced (cheaper"]
seed: 2275
clusters: 2
boot_seconds: 2
pod_demand: false
steering: true
fleet:
  - {name: general, count: 9, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 9, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 9, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: is4gen.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 4.6104, resources: {cpu: "31850m", memory: "178874Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c5.metal-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.9384, resources: {cpu: "95690m", memory: "173400Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i4i.8xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.40046, resources: {cpu: "31850m", memory: "239554Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8gb.24xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 5.688, resources: {cpu: "95690m", memory: "168490Mi", pods: "1178"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g5.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 2.448, resources: {cpu: "31850m", memory: "118312Mi", nvidia.com/gpu: "1", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c3.8xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.588, resources: {cpu: "31850m", memory: "53903Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7i.metal-48xl-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 2.22768, resources: {cpu: "191450m", memory: "355262Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5dn.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.668, resources: {cpu: "7910m", memory: "59627Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8i-flex.16xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 2.84864, resources: {cpu: "63770m", memory: "109776Mi", pods: "1010"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5dn.16xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 5.344, resources: {cpu: "63770m", memory: "476504Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8id.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 2.08832, resources: {cpu: "31850m", memory: "115474Mi", pods: "492"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g6.48xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 13.3504, resources: {cpu: "191450m", memory: "718987Mi", nvidia.com/gpu: "8", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: d3en.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.051, resources: {cpu: "7910m", memory: "29757Mi", pods: "18"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8ib.large-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.16708, resources: {cpu: "1930m", memory: "6364Mi", pods: "78"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6a.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.612, resources: {cpu: "15890m", memory: "27381Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8g.48xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 11.31072, resources: {cpu: "191450m", memory: "1446378Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i8ge.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.4746, resources: {cpu: "3920m", memory: "29258Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8g.metal-24xl-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 4.21133, resources: {cpu: "95690m", memory: "173341Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: p6-b300.48xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 142.416, resources: {cpu: "191450m", memory: "3877198Mi", nvidia.com/gpu: "8", pods: "198"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r7a.12xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 3.6516, resources: {cpu: "47810m", memory: "360795Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g5.12xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 2.38224, resources: {cpu: "47810m", memory: "173400Mi", nvidia.com/gpu: "4", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m7a.medium-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.05796, resources: {cpu: "940m", memory: "3345Mi", pods: "8"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i3.16xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.89696, resources: {cpu: "63770m", memory: "453771Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5d.12xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 3.456, resources: {cpu: "47810m", memory: "360795Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c1.xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.2132, resources: {cpu: "7910m", memory: "5637Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6i.16xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 4.032, resources: {cpu: "63770m", memory: "476504Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8g.12xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.65084, resources: {cpu: "47810m", memory: "87943Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5.4xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.3528, resources: {cpu: "15890m", memory: "118312Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6id.12xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 3.6288, resources: {cpu: "47810m", memory: "360795Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7i.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.357, resources: {cpu: "7910m", memory: "14162Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i7i.24xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 9.0605, resources: {cpu: "95690m", memory: "718987Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8gd.16xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 4.70272, resources: {cpu: "63770m", memory: "476445Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: f2.6xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.98, resources: {cpu: "23870m", memory: "239554Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i3.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 1.248, resources: {cpu: "15890m", memory: "112629Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h1.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.468, resources: {cpu: "7910m", memory: "29317Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r7a.8xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.53557, resources: {cpu: "31850m", memory: "239554Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m5ad.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.2472, resources: {cpu: "7910m", memory: "29317Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6a.16xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.93024, resources: {cpu: "63770m", memory: "112779Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: im4gn.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, price_per_hour: 1.45517, resources: {cpu: "15890m", memory: "57632Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r4.large-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, price_per_hour: 0.04788, resources: {cpu: "1930m", memory: "13770Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - apply: [0, {kind: Deployment, name: w0, replicas: 2, container: {resources: {requests: {cpu: "15400m", memory: "51200Mi"}}}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 5, container: {resources: {requests: {cpu: "100m", memory: "64Mi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 1, container: {resources: {requests: {cpu: "16000m", memory: "32768Mi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}}}]
  - wait: 98
  - kubectl: [0, "rollout restart deployment w0"]
  - wait: 112
  - kubectl: [1, "scale deployment w2 --replicas=0"]
  - wait: 0
  - kubectl: [0, "scale deployment w0 --replicas=1"]
  - wait: 2
  - kubectl: [0, "rollout restart deployment w0"]
  - wait: 40
  - apply: [1, {kind: Deployment, name: w13, replicas: 3, container: {resources: {requests: {cpu: "15400m", memory: "51200Mi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w13}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w13}}}}]}]
  - wait: 30
  - restart: [{pod_controller: 1}, 5]
  - wait: 6
