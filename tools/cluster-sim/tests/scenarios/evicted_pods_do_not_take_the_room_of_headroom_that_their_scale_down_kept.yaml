expect:
  reaches: ["CapacityIsProvisioned on CapacityBuffer", "operator: evicts"]
  at_most: {extra_evictions: 5}
seed: 1798785437
clusters: 2
boot_seconds: 2
pod_demand: false
steering: false
fleet:
  - {name: general, count: 9, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 9, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 9, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 9, labels: {example.com/generation: "4"}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 9, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.78, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: spot, capacity_type: spot, count: 9, interruption_probability: 0.05, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.15, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "3", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "3", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: Deployment, name: w0, replicas: 8, container: {resources: {requests: {cpu: "1", memory: "10Gi"}}}}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 4, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w1}}, topologyKey: kubernetes.io/hostname}]}}}}]
  - apply: [1, {kind: StatefulSet, name: w2, replicas: 4, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}]}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 5, container: {resources: {requests: {cpu: "1500m", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w2}}, topologyKey: kubernetes.io/hostname}]}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w3}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w3}}}}]}]
  - settle
  - kubectl: [0, "scale deployment w1 --replicas=0"]
  - wait: 1
  - manifest: [0, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "3"}}}]}}}]
  - manifest: [0, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 8, podTemplateRef: {name: spare}}}]
  - apply: [0, {kind: Deployment, name: train, replicas: 3, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 1, deviceClassName: gpu, selectors: [{cel: {expression: "device.attributes['gpu.example'].model == 'h100'"}}]}}]}}}}]}]
  - kubectl: [1, "scale deployment w3 --replicas=1"]
  - wait: 35
  - kubectl: [1, "delete deployment w3"]
  - wait: 119
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "7"}}}], restartPolicy: Never}}}]
  - manifest: [1, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 2, podTemplateRef: {name: batch}}], provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io}}]
  - kubectl: [1, "scale statefulset w2 --replicas=1"]
  - request: [1, 12]
  - wait: 107
  - drift
  - wait: 110
  - restart: [shard, 40]
  - restart: [shard, 40]
  - wait: 2
