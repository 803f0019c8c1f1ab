expect:
  reaches: ["evicts w1-r2-62", "w1-r2-96 is Unschedulable"]
seed: 70128
clusters: 3
boot_seconds: 10
pod_demand: false
steering: false
plan_millis: 0
fleet:
  - {name: general, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 12, interruption_probability: 0.0, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i8g.8xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.71386, resources: {cpu: "31850m", memory: "239495Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6g.12xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.42432, resources: {cpu: "47810m", memory: "87943Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8ib.12xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 4.00992, resources: {cpu: "47810m", memory: "175017Mi", pods: "590"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8idb.32xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 15.00608, resources: {cpu: "127610m", memory: "958467Mi", pods: "1010"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6a.metal-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 10.8864, resources: {cpu: "191450m", memory: "1446437Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6g.12xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.4192, resources: {cpu: "47810m", memory: "360736Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8g.12xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 1.91424, resources: {cpu: "47810m", memory: "87943Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g5g.metal-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.744, resources: {cpu: "63770m", memory: "112720Mi", nvidia.com/gpu: "2", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g6f.2xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.475, resources: {cpu: "7910m", memory: "29317Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5ad.xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.13886, resources: {cpu: "3920m", memory: "29317Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c5ad.12xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.064, resources: {cpu: "47810m", memory: "88002Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g5g.xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.42, resources: {cpu: "3920m", memory: "6525Mi", nvidia.com/gpu: "1", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5d.4xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 1.152, resources: {cpu: "15890m", memory: "118312Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m1.medium-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.087, resources: {cpu: "940m", memory: "3016Mi", pods: "12"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g7e.4xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 3.99816, resources: {cpu: "15890m", memory: "115320Mi", nvidia.com/gpu: "1", pods: "506"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6i.metal-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 1.36, resources: {cpu: "127610m", memory: "234021Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5d.large-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.05472, resources: {cpu: "1930m", memory: "14481Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: is4gen.xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.22476, resources: {cpu: "3920m", memory: "21680Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x2gd.medium-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.02004, resources: {cpu: "940m", memory: "14653Mi", pods: "8"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6id.16xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 4.8384, resources: {cpu: "63770m", memory: "476504Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: t3a.large-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.0752, resources: {cpu: "1930m", memory: "6837Mi", pods: "35"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i4i.24xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.14157, resources: {cpu: "95690m", memory: "722287Mi", pods: "437"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8a.2xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.63904, resources: {cpu: "7910m", memory: "58527Mi", pods: "158"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7gn.4xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.3095, resources: {cpu: "15890m", memory: "27322Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g4dn.4xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.38528, resources: {cpu: "15890m", memory: "59946Mi", nvidia.com/gpu: "1", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6id.32xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 3.19334, resources: {cpu: "127610m", memory: "961470Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8gd.48xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 9.40608, resources: {cpu: "191450m", memory: "355203Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8gd.8xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.89352, resources: {cpu: "31850m", memory: "239495Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i7i.48xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 18.121, resources: {cpu: "191450m", memory: "1446437Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m4.4xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.8, resources: {cpu: "15890m", memory: "57691Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m2.xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.245, resources: {cpu: "1930m", memory: "15203Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g4ad.xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.12491, resources: {cpu: "3920m", memory: "14712Mi", pods: "8"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i7ie.metal-48xl-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 5.31374, resources: {cpu: "191450m", memory: "1446437Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c5n.xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.216, resources: {cpu: "3920m", memory: "8952Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7gd.8xlarge-spot, capacity_type: spot, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.55157, resources: {cpu: "31850m", memory: "57632Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g7.2xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.52, resources: {cpu: "7910m", memory: "27161Mi", nvidia.com/gpu: "1", pods: "254"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5d.12xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 3.456, resources: {cpu: "47810m", memory: "360795Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x8g.large-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.1954, resources: {cpu: "1930m", memory: "29577Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6id.24xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 4.8384, resources: {cpu: "95690m", memory: "173400Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m7i-flex.16xlarge-on-demand, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 3.06432, resources: {cpu: "63770m", memory: "234021Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, capacity_type: on-demand, count: 6, interruption_probability: 0.0, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, capacity_type: on-demand, count: 6, interruption_probability: 0.0, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - disruption_file: "evictionCost: 0"
  - enable_renewals
  - disruption_file: "{evictionCost: 0, drift: true, budgets: [{nodes: 2, reasons: [drifted, requested, cheaper]}]}"
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "3"}}}]}}}]
  - manifest: [1, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 8, podTemplateRef: {name: spare}}}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 3, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "8000m", memory: "30517Mi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 3, container: {ports: [{containerPort: 8080, hostPort: 8080}], resources: {requests: {cpu: "100m", memory: "64Mi"}}}, spec: {priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w1}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w1}}}}]}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 3, container: {resources: {requests: {cpu: "12500m", memory: "57344Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w2}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 1, container: {ports: [{containerPort: 9090, hostPort: 9090}], resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "3152m", memory: "5600Mi", nvidia.com/gpu: "1"}}}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 3, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "11400m", memory: "77824Mi", nvidia.com/gpu: "1"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w4}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - apply: [2, {kind: Deployment, name: w5, replicas: 6, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "11300m", memory: "49152Mi", nvidia.com/gpu: "1"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-a}}}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 2, container: {resources: {requests: {cpu: "32000m", memory: "49152Mi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}}}]
  - settle
  - kubectl: [0, "scale deployment w8 --replicas=0"]
  - wait: 103
  - kubectl: [1, "scale deployment w3 --replicas=3"]
  - settle
  - apply: [1, {kind: Deployment, name: shop, replicas: 3, container: {resources: {requests: {cpu: "5"}}}}]
  - wait: 120
  - image: pods-never-start
  - drift
  - wait: 250
  - wait: 96
  - image: good
  - roll_back
  - wait: 5
  - kubectl: [2, "scale deployment w6 --replicas=5"]
  - kubectl: [0, "rollout restart deployment w1"]
  - wait: 73
  - wait: 20
  - restart: [{operator: 2}, 40]
  - restart: [shard, 1]
  - apply: [0, {kind: Deployment, name: w26, replicas: 1, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "3152m", memory: "5600Mi", nvidia.com/gpu: "1"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}}}]
  - wait: 7
  - apply: [2, {kind: Job, name: p30, replicas: 3, container: {command: [sleep, "193"], resources: {requests: {cpu: "2"}}}, spec: {restartPolicy: Never}}]
  - drift
