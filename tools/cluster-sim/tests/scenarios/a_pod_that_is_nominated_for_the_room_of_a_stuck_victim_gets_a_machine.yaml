expect:
  reaches: ["is Unschedulable", "provider: Create"]
seed: 1453
clusters: 2
boot_seconds: 10
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "4", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "4", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [0, {kind: Service, metadata: {name: web}, spec: {type: LoadBalancer}}]
  - manifest: [1, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "1500m"}, type: Container}]}}]
  - apply: [1, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 3, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "100m", memory: "4Gi", nvidia.com/gpu: "1"}}}, spec: {priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [0, {kind: StatefulSet, name: w2, replicas: 2, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w2}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - apply: [0, {kind: Deployment, name: w3, replicas: 1, annotations: {kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 1, container: {resources: {requests: {cpu: "1", memory: "4Gi"}}}, spec: {priorityClassName: priority-100, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w4}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [1, {kind: Deployment, name: w5, replicas: 7, annotations: {karpenter.sh/do-not-disrupt: "true", kubelet.example/stops-in: "1000h"}, container: {resources: {}}}]
  - apply: [1, {kind: StatefulSet, name: w6, replicas: 7, annotations: {kubelet.example/starts-in: "10s"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}, priorityClassName: priority-100}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - settle
  - restart: [{pod_controller: 1}, 1]
  - wait: 0
  - apply: [0, {kind: Deployment, name: p10, replicas: 1, annotations: {bigfleet.lucy.sh/reclamation-penalty: "10000000", kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "1"}}}}]
  - wait: 37
  - settle
  - kubectl: [0, "delete statefulset w2"]
  - wait: 116
  - lose_metadata
  - restart: [shard, 1]
  - wait: 49
  - kubectl: [0, "scale deployment w3 --replicas=0"]
  - wait: 2
  - manifest: [0, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 247
  - kubectl: [0, "delete resourcequota strict"]
  - wait: 6
  - settle
  - apply: [0, {kind: Deployment, name: w21, replicas: 5, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-a]}]}]}}}}}]
  - wait: 113
  - kubectl: [1, "scale deployment w4 --replicas=5"]
  - wait: 2
  - manifest: [1, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 286
  - kubectl: [1, "delete resourcequota strict"]
  - manifest: [0, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "7"}}}], restartPolicy: Never}}}]
  - manifest: [0, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 2, podTemplateRef: {name: batch}}], provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io}}]
  - wait: 17
  - apply: [0, {kind: Deployment, name: train, replicas: 3, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 1, deviceClassName: gpu, selectors: []}}]}}}}]}]
  - kubectl: [1, "scale deployment w4 --replicas=6"]
  - wait: 2
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "500m"}}}]}}}]
  - manifest: [1, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 8, podTemplateRef: {name: spare}}}]
  - manifest: [1, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 348
  - kubectl: [1, "delete resourcequota strict"]
  - wait: 1
