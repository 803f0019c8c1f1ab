expect:
  reaches: ["being replaced (cheaper"]
seed: 401
clusters: 3
boot_seconds: 10
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [0, {kind: StatefulSet, name: w0, replicas: 3, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w0}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w0}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w0}}}}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 3, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 8, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-c]}]}]}}}}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 2, container: {resources: {requests: {cpu: "3", memory: "10Gi"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}]}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 8, container: {resources: {requests: {cpu: "100m", memory: "128Mi"}}}}]
  - apply: [2, {kind: Deployment, name: w5, replicas: 6, container: {resources: {requests: {cpu: "100m", memory: "128Mi"}}}, spec: {nodeSelector: {kubernetes.io/arch: arm64}}}]
  - apply: [0, {kind: Deployment, name: train, replicas: 3, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 1, deviceClassName: gpu, selectors: [{cel: {expression: "device.attributes['gpu.example'].model == 'h100'"}}]}}]}}}}]}]
  - settle
  - restart: [{pod_controller: 1}, 40]
  - manifest: [0, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "3"}}}]}}}]
  - manifest: [0, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 8, podTemplateRef: {name: spare}}}]
  - wait: 13
  - apply: [1, {kind: Deployment, name: w9, replicas: 4, container: {resources: {requests: {cpu: "1500m", memory: "128Mi"}}}}]
  - drift
  - wait: 29
  - restart: [shard, 5]
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "7"}}}], restartPolicy: Never}}}]
  - manifest: [1, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 5, podTemplateRef: {name: batch}}], provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io}}]
  - wait: 92
  - restart: [{pod_controller: 2}, 40]
  - request: [0, 4]
  - wait: 39
  - restart: [shard, 5]
  - wait: 191
  - kubectl: [0, "scale deployment train --replicas=2"]
  - wait: 0
