expect:
  reaches: ["kubectl scale statefulset"]
  at_most: {unused_cents: 20}
seed: 1798859701
clusters: 3
boot_seconds: 2
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 12, node_labels: {kubelet.example/attach-limit: "2"}, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 2, container: {resources: {requests: {cpu: "5", memory: "10Gi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w1}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w1}}}}]}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 9, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w2}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w2}}}}]}]
  - apply: [0, {kind: Deployment, name: w3, replicas: 2, container: {resources: {requests: {cpu: "100m", memory: "128Mi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: Deployment, name: w5, replicas: 3, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [1, {kind: StatefulSet, name: w6, replicas: 3, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-a}, priorityClassName: priority-1000}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [1, {kind: Deployment, name: w7, replicas: 3, container: {resources: {requests: {cpu: "1", memory: "4Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w7}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - apply: [2, {kind: StatefulSet, name: w8, replicas: 2, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "5", memory: "10Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w8}}, topologyKey: topology.kubernetes.io/zone}]}}, terminationGracePeriodSeconds: 200}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - settle
  - lose_metadata
  - restart: [shard, 1]
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "3"}}}]}}}]
  - manifest: [1, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 6, podTemplateRef: {name: spare}}}]
  - wait: 2
  - apply: [1, {kind: Deployment, name: train, replicas: 5, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 2, deviceClassName: gpu, selectors: [{cel: {expression: "device.attributes['gpu.example'].model == 'h100'"}}]}}]}}}}]}]
  - kubectl: [0, "scale deployment w3 --replicas=0"]
  - wait: 112
  - kubectl: [2, "scale statefulset w8 --replicas=0"]
  - wait: 0
  - kubectl: [2, "scale statefulset w8 --replicas=0"]
  - wait: 106
  - kubectl: [0, "scale deployment w1 --replicas=3"]
  - manifest: [0, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "3"}}}], restartPolicy: Never}}}]
  - manifest: [0, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 9, podTemplateRef: {name: batch}}], provisioningClassName: check-capacity.autoscaling.x-k8s.io}}]
  - wait: 102
  - apply: [1, {kind: Deployment, name: w21, replicas: 4, container: {resources: {requests: {cpu: "100m", memory: "4Gi"}}}, spec: {nodeSelector: {kubernetes.io/arch: arm64}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w21}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w21}}}}]}]
  - wait: 0
  - settle
  - apply: [2, {kind: Deployment, name: w24, replicas: 8, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w8}}, topologyKey: topology.kubernetes.io/zone}]}}, priorityClassName: priority-1000, terminationGracePeriodSeconds: 200}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - wait: 15
  - apply: [1, {kind: Deployment, name: hopeless26, replicas: 1, container: {resources: {requests: {cpu: "500"}}}}]
  - wait: 9
  - kubectl: [0, "scale deployment w3 --replicas=0"]
  - wait: 49
  - kubectl: [1, "scale statefulset w6 --replicas=6"]
  - wait: 92
  - kubectl: [0, "scale deployment w1 --replicas=0"]
  - wait: 1
  - fault: [1, node_cordoned, 0]
  - wait: 1
  - wait: 93
  - kubectl: [1, "delete capacitybuffer spare"]
  - wait: 144
  - restart: [{operator: 0}, 5]
  - wait: 42
  - kubectl: [1, "scale statefulset w6 --replicas=10"]
  - wait: 20
  - kubectl: [0, "scale deployment w2 --replicas=11"]
  - wait: 0
  - apply: [0, {kind: Deployment, name: w43, replicas: 6, container: {resources: {}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w43}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w43}}}}]}]
  - wait: 60
  - kubectl: [0, "rollout restart deployment w2"]
  - wait: 43
  - lose_metadata
  - restart: [shard, 1]
  - wait: 1
