expect:
  reaches: ["it holds headroom", "not needed (underused"]
seed: 346
clusters: 2
boot_seconds: 10
pod_demand: true
steering: false
plan_millis: 53
fleet:
  - {name: general, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, capacity_type: on-demand, count: 9, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, capacity_type: on-demand, count: 6, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, node_labels: {kubelet.example/attach-limit: "3", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, capacity_type: on-demand, count: 6, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, node_labels: {kubelet.example/attach-limit: "3", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [1, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "300m"}, type: Container}]}}]
  - apply: [1, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {limits: {nodes: "2"}, template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: NotIn, values: [memory]}]}}, weight: 10}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: team}, spec: {limits: {cpu: "40"}, template: {metadata: {labels: {team: data}}, spec: {requirements: [], taints: [{effect: NoSchedule, key: team, value: data}]}}, weight: 10}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: NotIn, values: [gpu]}]}}, weight: 1}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: NotIn, values: [memory]}]}}, weight: 50}}]
  - wait: 3
  - apply: [0, {kind: Deployment, name: w0, replicas: 4, container: {resources: {requests: {cpu: "1", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w0}}, topologyKey: kubernetes.io/hostname}]}}, nodeSelector: {team: data}, priorityClassName: priority-1000, tolerations: [{key: team, operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 9, container: {resources: {requests: {cpu: "500m", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w0}}, topologyKey: kubernetes.io/hostname}]}}}}]
  - apply: [1, {kind: StatefulSet, name: w2, replicas: 2, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "5", memory: "128Mi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: NotIn, values: [zone-c]}]}]}}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 2, container: {resources: {}}}]
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "7"}}}], restartPolicy: Never}}}]
  - manifest: [1, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 5, podTemplateRef: {name: batch}}], provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io}}]
  - apply: [1, {kind: StatefulSet, name: w4, replicas: 4, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "1", memory: "10Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w4}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - wait: 172
  - apply: [0, {kind: Deployment, name: w6, replicas: 1, container: {resources: {requests: {cpu: "1500m", memory: "4Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w6}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w6}}}}]}]
  - wait: 2
  - apply: [1, {kind: Pod, name: p8, replicas: 1, container: {resources: {requests: {cpu: "500m"}}}}]
  - manifest: [0, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "3"}}}]}}}]
  - manifest: [0, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 7, podTemplateRef: {name: spare}}}]
  - wait: 113
  - kubectl: [1, "delete deployment w3"]
  - wait: 11
  - settle
  - apply: [0, {kind: Pod, name: p13, replicas: 1, container: {resources: {requests: {cpu: "500m"}}}}]
  - wait: 9
  - restart: [{operator: 0}, 40]
  - apply: [1, {kind: Deployment, name: train, replicas: 4, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 1, deviceClassName: gpu, selectors: []}}]}}}}]}]
  - wait: 28
