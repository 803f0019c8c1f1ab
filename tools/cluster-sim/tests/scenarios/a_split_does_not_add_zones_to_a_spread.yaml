expect:
  reaches: ["being replaced (cheaper"]
  at_most: {unused_cents: 36, extra_evictions: 4}
seed: 317
clusters: 2
boot_seconds: 10
pod_demand: false
steering: false
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 3, node_labels: {kubelet.example/attach-limit: "2"}, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [1, {kind: Deployment, name: train, replicas: 2, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 1, deviceClassName: gpu, selectors: [{cel: {expression: "device.attributes['gpu.example'].model == 'h100'"}}]}}]}}}}]}]
  - manifest: [0, {kind: Service, metadata: {name: web}, spec: {type: LoadBalancer}}]
  - manifest: [1, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "1500m"}, type: Container}]}}]
  - apply: [1, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 5, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 6, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}}}]
  - apply: [1, {kind: StatefulSet, name: w2, replicas: 2, container: {resources: {requests: {cpu: "5", memory: "10Gi"}}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: w2}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}}}]
  - wait: 198
  - kubectl: [1, "scale deployment train --replicas=2"]
  - apply: [1, {kind: Deployment, name: w3, replicas: 8, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w3}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w3}}}}]}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 3, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w4}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}}]
  - settle
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "3"}}}], restartPolicy: Never}}}]
  - manifest: [1, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 5, podTemplateRef: {name: batch}}], provisioningClassName: check-capacity.autoscaling.x-k8s.io}}]
  - kubectl: [0, "scale deployment w0 --replicas=10"]
  - wait: 40
  - manifest: [0, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "3"}}}]}}}]
  - manifest: [0, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 6, podTemplateRef: {name: spare}}}]
  - consume: [1, {kind: Job, name: batch, replicas: 5, annotations: {autoscaling.x-k8s.io/consume-provisioning-request: batch}, container: {command: [sleep, "100"], resources: {requests: {cpu: "3"}}}, spec: {restartPolicy: Never}}]
  - wait: 188
  - kubectl: [0, "delete capacitybuffer spare"]
  - wait: 41
  - kubectl: [0, "scale deployment w1 --replicas=3"]
  - wait: 18
  - lose_metadata
  - request: [0, 3]
  - wait: 60
  - drift
  - wait: 87
  - restart: [{operator: 1}, 5]
  - restart: [shard, 1]
  - restart: [shard, 1]
  - wait: 55
