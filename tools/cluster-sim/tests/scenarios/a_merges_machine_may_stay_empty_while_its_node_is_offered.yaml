expect:
  reaches: ["a merge is under way"]
seed: 6
clusters: 2
boot_seconds: 2
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 12, node_labels: {kubelet.example/attach-limit: "2"}, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [1, {kind: Deployment, name: train, replicas: 3, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 2, deviceClassName: gpu, selectors: []}}]}}}}]}]
  - manifest: [0, {kind: Service, metadata: {name: web}, spec: {type: LoadBalancer}}]
  - manifest: [0, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "1500m"}, type: Container}]}}]
  - apply: [0, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 3, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1", memory: "4Gi"}}}, spec: {priorityClassName: priority-100}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 7, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}}}]
  - wait: 99
  - kubectl: [1, "scale deployment train --replicas=2"]
  - apply: [1, {kind: Deployment, name: w3, replicas: 8, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-a}, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w3}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}]}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 5, annotations: {kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "1", memory: "10Gi"}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w4}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w4}}}}]}]
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "500m"}}}]}}}]
  - manifest: [1, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 6, podTemplateRef: {name: spare}}}]
  - apply: [1, {kind: Deployment, name: w5, replicas: 1, container: {resources: {}}}]
  - settle
  - apply: [0, {kind: Job, name: p7, replicas: 3, container: {command: [sleep, "245"], resources: {requests: {cpu: "2"}}}, spec: {restartPolicy: Never}}]
  - wait: 2
  - apply: [0, {kind: Deployment, name: w9, replicas: 8, annotations: {kubelet.example/stops-in: "1s"}, container: {resources: {}}}]
  - wait: 110
  - apply: [0, {kind: Deployment, name: w11, replicas: 2, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {priorityClassName: priority-100, tolerations: [{key: dedicated, operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - wait: 48
  - restart: [{operator: 0}, 1]
  - wait: 94
  - apply: [1, {kind: StatefulSet, name: w15, replicas: 3, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - wait: 24
  - kubectl: [0, "scale deployment w11 --replicas=4"]
  - wait: 12
  - settle
  - kubectl: [1, "rollout restart deployment w5"]
  - wait: 0
  - restart: [{pod_controller: 1}, 40]
  - wait: 97
  - wait: 22
  - wait: 26
  - kubectl: [1, "delete capacitybuffer spare"]
  - drift
  - wait: 64
  - restart: [shard, 1]
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "7"}}}], restartPolicy: Never}}}]
  - manifest: [1, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 2, podTemplateRef: {name: batch}}], provisioningClassName: check-capacity.autoscaling.x-k8s.io}}]
  - kubectl: [0, "scale statefulset w1 --replicas=4"]
  - wait: 53
  - kubectl: [1, "scale deployment w5 --replicas=0"]
  - wait: 29
  - wait: 158
  - consume: [1, {kind: Job, name: batch, replicas: 2, annotations: {autoscaling.x-k8s.io/consume-provisioning-request: batch}, container: {command: [sleep, "100"], resources: {requests: {cpu: "7"}}}, spec: {restartPolicy: Never}}]
  - apply: [1, {kind: Deployment, name: w29, replicas: 4, container: {resources: {requests: {cpu: "500m", memory: "128Mi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w29}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}}]
  - wait: 1
  - request: [0, 4]
  - wait: 68
  - restart: [shard, 5]
