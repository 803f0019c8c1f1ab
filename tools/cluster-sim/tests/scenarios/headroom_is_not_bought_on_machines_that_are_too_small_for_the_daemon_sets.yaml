expect:
  reaches: ["CapacityIsProvisioned on CapacityBuffer", "apply \"DaemonSet\""]
  at_most: {extra_evictions: 8}
seed: 785
clusters: 3
boot_seconds: 2
pod_demand: false
steering: true
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 12, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x2gd.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.334, resources: {cpu: "3920m", memory: "59568Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8i-flex.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 1.6088, resources: {cpu: "31850m", memory: "115474Mi", pods: "492"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7gn.large-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.1248, resources: {cpu: "1930m", memory: "3055Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x8i.24xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 10.50384, resources: {cpu: "95690m", memory: "1443434Mi", pods: "1010"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8id.large-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.13052, resources: {cpu: "1930m", memory: "6573Mi", pods: "59"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6in.large-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.05012, resources: {cpu: "1930m", memory: "6903Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r5n.24xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 2.00256, resources: {cpu: "95690m", memory: "718987Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m5zn.large-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.06773, resources: {cpu: "1930m", memory: "6903Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8a.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.97376, resources: {cpu: "15890m", memory: "56811Mi", pods: "314"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g5.12xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 2.38224, resources: {cpu: "47810m", memory: "173400Mi", nvidia.com/gpu: "4", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c5ad.16xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 1.2384, resources: {cpu: "63770m", memory: "112779Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x2idn.32xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 13.338, resources: {cpu: "127610m", memory: "1931403Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6gd.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.23501, resources: {cpu: "7910m", memory: "59568Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6gd.4xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.3399, resources: {cpu: "15890m", memory: "57632Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8ine.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.3402, resources: {cpu: "3920m", memory: "5924Mi", pods: "118"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6idn.large-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.0541, resources: {cpu: "1930m", memory: "6903Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m3.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.22344, resources: {cpu: "7910m", memory: "26763Mi", pods: "118"}, zones: [zone-a, zone-b, zone-c]}
  - {name: t2.large-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.03341, resources: {cpu: "1930m", memory: "6837Mi", pods: "35"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6a.8xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.47736, resources: {cpu: "31850m", memory: "57691Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8g.24xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 1.24418, resources: {cpu: "95690m", memory: "718928Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8a.metal-48xl-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 11.68512, resources: {cpu: "191450m", memory: "710440Mi", pods: "1514"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8idn.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.93788, resources: {cpu: "7910m", memory: "58967Mi", pods: "118"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r7a.24xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 7.3032, resources: {cpu: "95690m", memory: "718987Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: t3.nano-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.00109, resources: {cpu: "1930m", memory: "74Mi", pods: "4"}, zones: [zone-a, zone-b, zone-c]}
  - {name: im4gn.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.16007, resources: {cpu: "7910m", memory: "29258Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7gn.medium-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.02059, resources: {cpu: "940m", memory: "1392Mi", pods: "8"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8gb.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.948, resources: {cpu: "15890m", memory: "27322Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m7i-flex.large-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.02969, resources: {cpu: "1930m", memory: "6903Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: vt1.3xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.273, resources: {cpu: "11900m", memory: "21739Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: t3.nano-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.0052, resources: {cpu: "1930m", memory: "74Mi", pods: "4"}, zones: [zone-a, zone-b, zone-c]}
  - {name: d3en.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.35734, resources: {cpu: "7910m", memory: "29757Mi", pods: "18"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i8g.16xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 1.64736, resources: {cpu: "63770m", memory: "476445Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: is4gen.medium-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.02017, resources: {cpu: "940m", memory: "5181Mi", pods: "8"}, zones: [zone-a, zone-b, zone-c]}
  - {name: p5.48xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 55.04, resources: {cpu: "191450m", memory: "1938410Mi", nvidia.com/gpu: "8", pods: "100"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m7g.metal-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 2.6112, resources: {cpu: "63770m", memory: "233962Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6g.large-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.068, resources: {cpu: "1930m", memory: "3055Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8g.4xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.30877, resources: {cpu: "15890m", memory: "57632Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6id.16xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 1.13904, resources: {cpu: "63770m", memory: "234021Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8gn.medium-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.0911, resources: {cpu: "940m", memory: "7075Mi", pods: "8"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m5d.metal-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 1.356, resources: {cpu: "95690m", memory: "355262Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "3", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "3", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: Deployment, name: w0, replicas: 4, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "3152m", memory: "5600Mi", nvidia.com/gpu: "1"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}]}}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 3, container: {ports: [{containerPort: 9090, hostPort: 9090}], resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "4000m", memory: "15258Mi", nvidia.com/gpu: "1"}}}}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 2, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, container: {ports: [{containerPort: 9090, hostPort: 9090}], resources: {requests: {cpu: "300m", memory: "256Mi"}}}}]
  - apply: [1, {kind: StatefulSet, name: w3, replicas: 3, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "100m", memory: "10Gi", nvidia.com/gpu: "1"}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 2, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "100m", memory: "64Mi"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}]}}]
  - apply: [2, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 1, container: {resources: {requests: {cpu: "300m", memory: "256Mi"}}}, spec: {terminationGracePeriodSeconds: 5, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w6}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}}]
  - manifest: [0, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "7"}}}], restartPolicy: Never}}}]
  - manifest: [0, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 400, podTemplateRef: {name: batch}}], provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io}}]
  - settle
  - restart: [shard, 40]
  - wait: 28
  - kubectl: [2, "scale deployment w6 --replicas=4"]
  - wait: 107
  - kubectl: [1, "scale deployment w4 --replicas=4"]
  - wait: 17
  - manifest: [2, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "500m"}}}]}}}]
  - manifest: [2, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 8, podTemplateRef: {name: spare}}}]
  - kubectl: [1, "delete deployment w4"]
  - wait: 96
  - kubectl: [0, "scale deployment w0 --replicas=9"]
  - wait: 119
  - apply: [0, {kind: Deployment, name: train, replicas: 2, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 2, deviceClassName: gpu, selectors: []}}]}}}}]}]
  - wait: 80
  - kubectl: [0, "scale deployment train --replicas=2"]
  - apply: [2, {kind: Deployment, name: w18, replicas: 1, container: {resources: {requests: {cpu: "70m", memory: "200Mi"}}}}]
  - wait: 110
  - drift
  - wait: 22
  - restart: [shard, 5]
  - request: [0, 6]
  - wait: 52
  - restart: [{operator: 0}, 1]
