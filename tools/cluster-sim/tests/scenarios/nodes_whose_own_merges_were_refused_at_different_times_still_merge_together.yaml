expect:
  reaches: ["being replaced (cheaper"]
  at_most: {unused_cents: 20}
seed: 9853
clusters: 3
boot_seconds: 45
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.11, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 12, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.78, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 12, node_labels: {kubelet.example/attach-limit: "2"}, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - disruption_file: "evictionCost: 0"
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "3"}}}], restartPolicy: Never}}}]
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "500m"}}}]}}}]
  - manifest: [1, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 8, podTemplateRef: {name: spare}}}]
  - manifest: [1, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 9, podTemplateRef: {name: batch}}], provisioningClassName: check-capacity.autoscaling.x-k8s.io}}]
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 3, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 8, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-b}, terminationGracePeriodSeconds: 5}}]
  - apply: [0, {kind: Deployment, name: w3, replicas: 5, container: {resources: {requests: {cpu: "1", memory: "10Gi"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}]}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: Deployment, name: w5, replicas: 5, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}}]
  - apply: [1, {kind: Deployment, name: w6, replicas: 4, container: {resources: {requests: {cpu: "3", memory: "10Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w6}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - apply: [2, {kind: Deployment, name: w7, replicas: 2, container: {resources: {requests: {cpu: "3", memory: "4Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w7}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w7}}}}]}]
  - apply: [2, {kind: Deployment, name: train, replicas: 3, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 1, deviceClassName: gpu, selectors: [{cel: {expression: "device.attributes['gpu.example'].model == 'h100'"}}]}}]}}}}]}]
  - settle
  - kubectl: [2, "delete deployment w7"]
  - wait: 52
  - kubectl: [1, "scale deployment w5 --replicas=1"]
  - wait: 2
  - kubectl: [1, "scale deployment w5 --replicas=2"]
  - wait: 95
  - kubectl: [0, "scale deployment w1 --replicas=1"]
  - wait: 9
  - kubectl: [1, "rollout restart deployment w6"]
  - wait: 1
  - settle
  - wait: 109
  - kubectl: [2, "scale deployment train --replicas=2"]
  - apply: [2, {kind: Deployment, name: w20, replicas: 4, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {priorityClassName: priority-1000, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w20}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - wait: 5
  - kubectl: [0, "scale deployment w2 --replicas=12"]
  - wait: 1
  - wait: 22
  - kubectl: [1, "delete capacitybuffer spare"]
  - wait: 149
  - kubectl: [1, "scale deployment w5 --replicas=5"]
  - wait: 31
  - kubectl: [2, "scale deployment w20 --replicas=0"]
  - wait: 117
  - apply: [1, {kind: Pod, name: p29, replicas: 1, container: {resources: {requests: {cpu: "500m"}}}}]
  - wait: 125
  - apply: [0, {kind: Deployment, name: w31, replicas: 5, container: {resources: {requests: {cpu: "1500m", memory: "10Gi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - wait: 129
