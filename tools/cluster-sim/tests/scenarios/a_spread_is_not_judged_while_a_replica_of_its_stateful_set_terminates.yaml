expect:
  reaches: ["operator: evicts"]
  at_most: {unused_cents: 5, extra_evictions: 7}
seed: 1798829885
clusters: 3
boot_seconds: 45
pod_demand: false
steering: true
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 12, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.78, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8ib.48xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 13.06368, resources: {cpu: "191450m", memory: "346715Mi", pods: "1514"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x1e.8xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 6.672, resources: {cpu: "31850m", memory: "923474Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m5d.metal-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 5.424, resources: {cpu: "95690m", memory: "355262Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i4g.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 1.23552, resources: {cpu: "15890m", memory: "118253Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8gd.48xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 3.10401, resources: {cpu: "191450m", memory: "355203Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: p3dn.24xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 31.212, resources: {cpu: "95690m", memory: "718987Mi", nvidia.com/gpu: "8", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6gd.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.1536, resources: {cpu: "3920m", memory: "6525Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6id.xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.08467, resources: {cpu: "3920m", memory: "6584Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g4dn.metal-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 3.83376, resources: {cpu: "95690m", memory: "355262Mi", nvidia.com/gpu: "8", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6id.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.28426, resources: {cpu: "7910m", memory: "59627Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: z1d.large-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.186, resources: {cpu: "1930m", memory: "14481Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8gd.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.27041, resources: {cpu: "7910m", memory: "59568Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c7i.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.357, resources: {cpu: "7910m", memory: "14162Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6idn.metal-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 10.18368, resources: {cpu: "127610m", memory: "480277Mi", pods: "394"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m5.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.192, resources: {cpu: "3920m", memory: "14162Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r8idb.metal-96xl-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 45.01824, resources: {cpu: "382970m", memory: "2901105Mi", pods: "758"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c5d.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.192, resources: {cpu: "3920m", memory: "6584Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6i.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.252, resources: {cpu: "3920m", memory: "29317Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m5ad.24xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 4.944, resources: {cpu: "95690m", memory: "355262Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m4.large-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.048, resources: {cpu: "1930m", memory: "7002Mi", pods: "20"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m5a.8xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.53664, resources: {cpu: "31850m", memory: "118312Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i4i.32xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 10.9824, resources: {cpu: "127610m", memory: "961470Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m6a.16xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.94003, resources: {cpu: "63770m", memory: "234021Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: i3.large-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.156, resources: {cpu: "1930m", memory: "13770Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8g.12xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.65084, resources: {cpu: "47810m", memory: "87943Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: m8gd.12xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.88566, resources: {cpu: "47810m", memory: "178874Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8gd.metal-48xl-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 1.78716, resources: {cpu: "191450m", memory: "355203Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x2iezn.2xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 1.668, resources: {cpu: "7910m", memory: "241490Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r3.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.333, resources: {cpu: "3920m", memory: "27896Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6gd.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.6144, resources: {cpu: "15890m", memory: "27322Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8gn.metal-48xl-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 11.376, resources: {cpu: "191450m", memory: "356820Mi", pods: "590"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6gd.12xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 1.8432, resources: {cpu: "47810m", memory: "87943Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8g.xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.05424, resources: {cpu: "3920m", memory: "6525Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x2iedn.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.51685, resources: {cpu: "7910m", memory: "241490Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c6id.large-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.04838, resources: {cpu: "1930m", memory: "3114Mi", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g4dn.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.526, resources: {cpu: "3920m", memory: "14481Mi", nvidia.com/gpu: "1", pods: "29"}, zones: [zone-a, zone-b, zone-c]}
  - {name: r6id.4xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 1.2096, resources: {cpu: "15890m", memory: "118312Mi", pods: "234"}, zones: [zone-a, zone-b, zone-c]}
  - {name: x2iezn.2xlarge-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: amd64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.51708, resources: {cpu: "7910m", memory: "241490Mi", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: c8gd.metal-24xl-spot, capacity_type: spot, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 1.13813, resources: {cpu: "95690m", memory: "173341Mi", pods: "737"}, zones: [zone-a, zone-b, zone-c]}
  - {name: g5g.xlarge-on-demand, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.42, resources: {cpu: "3920m", memory: "6525Mi", nvidia.com/gpu: "1", pods: "58"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "3", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "3", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - manifest: [0, {kind: Service, metadata: {name: web}, spec: {type: LoadBalancer}}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 3, annotations: {karpenter.sh/do-not-disrupt: "true", kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "100m", memory: "220Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w0}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - manifest: [2, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "500m"}}}]}}}]
  - manifest: [2, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 3, podTemplateRef: {name: spare}}}]
  - apply: [1, {kind: StatefulSet, name: w1, replicas: 4, annotations: {kubelet.example/stops-in: "4s"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "500m", memory: "4Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-c]}]}]}}}, priorityClassName: priority-1000}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 1, container: {resources: {requests: {cpu: "300m", memory: "256Mi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w2}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w2}}}}]}]
  - apply: [2, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [2, {kind: Deployment, name: w4, replicas: 4, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, container: {resources: {requests: {cpu: "200m", memory: "64Mi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-a}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [2, {kind: Deployment, name: w5, replicas: 1, annotations: {kubelet.example/stops-in: "4s"}, container: {ports: [{containerPort: 8080, hostPort: 8080}], resources: {requests: {cpu: "200m", memory: "64Mi"}}}, spec: {terminationGracePeriodSeconds: 200}}]
  - settle
  - apply: [2, {kind: StatefulSet, name: w7, replicas: 2, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w7}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}]}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - wait: 1
  - apply: [0, {kind: Deployment, name: train, replicas: 3, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 1, deviceClassName: gpu, selectors: []}}]}}}}]}]
  - wait: 73
  - kubectl: [2, "delete capacitybuffer spare"]
  - kubectl: [2, "delete deployment w5"]
  - wait: 2
  - kubectl: [2, "scale statefulset w7 --replicas=6"]
  - manifest: [0, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "7"}}}], restartPolicy: Never}}}]
  - manifest: [0, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 400, podTemplateRef: {name: batch}}], provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io}}]
  - wait: 93
  - kubectl: [0, "scale deployment train --replicas=2"]
  - drift
  - wait: 53
  - request: [2, 1]
  - wait: 29
  - restart: [shard, 5]
  - restart: [{operator: 2}, 1]
  - wait: 1
