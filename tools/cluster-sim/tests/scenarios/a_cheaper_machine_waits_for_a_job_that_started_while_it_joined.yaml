expect:
  reaches: ["being replaced (cheaper", "apply \"Job\""]
seed: 1798819189
clusters: 3
boot_seconds: 10
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 12, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.78, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "4", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "4", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [0, {kind: Service, metadata: {name: web}, spec: {type: LoadBalancer}}]
  - apply: [2, {kind: Deployment, name: anchor, replicas: 1, container: {resources: {requests: {cpu: "100m"}}}}]
  - manifest: [2, {kind: CronJob, apiVersion: batch/v1, metadata: {name: periodic}, spec: {jobTemplate: {spec: {parallelism: 1, template: {metadata: {labels: {app: periodic}}, spec: {containers: [{name: c, command: [sleep, "25"], image: "app:1", resources: {requests: {cpu: "0"}}}], restartPolicy: Never}}}}, schedule: "* * * * *"}}]
  - manifest: [2, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "7"}}}], restartPolicy: Never}}}]
  - manifest: [2, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 9, podTemplateRef: {name: batch}}], provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io}}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 8, container: {resources: {requests: {cpu: "1", memory: "4Gi"}}}, spec: {priorityClassName: priority-1000, tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w0}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w0}}}}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 2, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w0}}, topologyKey: kubernetes.io/hostname}]}}}}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 3, container: {resources: {requests: {cpu: "500m", memory: "128Mi"}}}, spec: {nodeSelector: {kubernetes.io/arch: arm64}, priorityClassName: priority-100, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w3}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [1, {kind: StatefulSet, name: w4, replicas: 7, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w3}}, topologyKey: kubernetes.io/hostname}]}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [1, {kind: Deployment, name: w5, replicas: 3, annotations: {karpenter.sh/do-not-disrupt: "true", kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "3", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w5}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - apply: [0, {kind: Deployment, name: train, replicas: 3, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 2, deviceClassName: gpu, selectors: []}}]}}}}]}]
  - apply: [2, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - wait: 86
  - consume: [2, {kind: Job, name: batch, replicas: 9, annotations: {autoscaling.x-k8s.io/consume-provisioning-request: batch}, container: {command: [sleep, "100"], resources: {requests: {cpu: "7"}}}, spec: {restartPolicy: Never}}]
  - apply: [2, {kind: Deployment, name: w7, replicas: 2, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false", kubelet.example/stops-in: "4s"}, container: {resources: {requests: {cpu: "1500m", memory: "128Mi"}}}}]
  - manifest: [2, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "500m"}}}]}}}]
  - manifest: [2, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 3, podTemplateRef: {name: spare}}}]
  - wait: 143
  - apply: [2, {kind: Deployment, name: w9, replicas: 4, container: {resources: {requests: {cpu: "100m", memory: "4Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w9}}, topologyKey: kubernetes.io/hostname}]}}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - wait: 91
  - wait: 125
  - kubectl: [2, "delete capacitybuffer spare"]
  - kubectl: [1, "delete statefulset w4"]
  - wait: 1
