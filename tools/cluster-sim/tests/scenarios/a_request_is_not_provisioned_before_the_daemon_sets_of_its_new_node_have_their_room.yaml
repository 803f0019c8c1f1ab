expect:
  reaches: ["CapacityIsProvisioned on ProvisioningRequest", "apply \"DaemonSet\""]
seed: 1798820509
clusters: 2
boot_seconds: 2
pod_demand: false
steering: false
fleet:
  - {name: general, count: 9, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 9, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 9, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 9, labels: {example.com/generation: "4"}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [0, {kind: Service, metadata: {name: web}, spec: {type: LoadBalancer}}]
  - manifest: [0, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "1500m"}, type: Container}]}}]
  - apply: [0, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 3, annotations: {karpenter.sh/do-not-disrupt: "true", kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-b]}]}]}}}}}]
  - manifest: [0, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "7"}}}], restartPolicy: Never}}}]
  - manifest: [0, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 2, podTemplateRef: {name: batch}}], provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io}}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 3, container: {ports: [{containerPort: 8080, hostPort: 8080}], resources: {requests: {cpu: "1", memory: "1Gi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w2}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w2}}}}]}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - manifest: [0, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "3"}}}]}}}]
  - manifest: [0, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 4, podTemplateRef: {name: spare}}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 8, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-b]}]}]}}}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [1, {kind: Deployment, name: w5, replicas: 2, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}}}]
  - apply: [1, {kind: Deployment, name: train, replicas: 4, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 1, deviceClassName: gpu, selectors: [{cel: {expression: "device.attributes['gpu.example'].model == 'h100'"}}]}}]}}}}]}]
  - settle
  - wait: 192
  - kubectl: [0, "delete capacitybuffer spare"]
  - apply: [1, {kind: Deployment, name: hopeless7, replicas: 2, annotations: {kubelet.example/crashes: "yes"}, container: {resources: {requests: {cpu: "1"}}}, spec: {volumes: [{name: d, persistentVolumeClaim: {claimName: missing}}]}}]
  - wait: 108
  - kubectl: [0, "scale deployment w1 --replicas=6"]
  - wait: 91
  - apply: [0, {kind: Deployment, name: w11, replicas: 4, annotations: {kubelet.example/crashes: "yes"}, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - wait: 16
  - kubectl: [1, "scale deployment w4 --replicas=4"]
  - wait: 129
