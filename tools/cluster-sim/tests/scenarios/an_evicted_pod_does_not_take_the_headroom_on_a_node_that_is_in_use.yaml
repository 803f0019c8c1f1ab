expect:
  reaches: ["CapacityIsProvisioned on CapacityBuffer", "operator: evicts"]
seed: 1798910073
clusters: 3
boot_seconds: 2
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 12, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [0, {kind: Service, metadata: {name: web}, spec: {type: LoadBalancer}}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 6, annotations: {kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 1, annotations: {kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}}]
  - apply: [1, {kind: StatefulSet, name: w3, replicas: 4, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w3}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 6, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: w4}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}, nodeSelector: {kubernetes.io/arch: amd64}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w4}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w4}}}}]}]
  - apply: [2, {kind: Deployment, name: train, replicas: 2, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 2, deviceClassName: gpu, selectors: [{cel: {expression: "device.attributes['gpu.example'].model == 'h100'"}}]}}]}}}}]}]
  - apply: [2, {kind: Deployment, name: w5, replicas: 3, container: {ports: [{containerPort: 9090, hostPort: 9090}], resources: {requests: {cpu: "500m", memory: "10Gi"}}}, spec: {tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 3, annotations: {kubelet.example/starts-in: "150s"}, container: {ports: [{containerPort: 9090, hostPort: 9090}], resources: {requests: {cpu: "500m", memory: "1Gi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w6}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w6}}}}]}]
  - apply: [2, {kind: StatefulSet, name: w7, replicas: 2, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w7}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w7}}}}]}]
  - manifest: [2, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "7"}}}], restartPolicy: Never}}}]
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "3"}}}]}}}]
  - manifest: [1, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 7, podTemplateRef: {name: spare}}}]
  - manifest: [2, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 2, podTemplateRef: {name: batch}}], provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io}}]
  - settle
  - kubectl: [0, "delete deployment w0"]
  - wait: 2
  - kubectl: [2, "rollout restart deployment w5"]
  - wait: 42
  - kubectl: [1, "rollout restart deployment w4"]
  - wait: 19
