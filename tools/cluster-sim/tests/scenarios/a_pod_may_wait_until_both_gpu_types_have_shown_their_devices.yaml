expect:
  reaches: ["a round showed the devices"]
seed: 1798785453
clusters: 3
boot_seconds: 45
pod_demand: false
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.11, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 12, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.27, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: large, count: 12, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.78, resources: {cpu: "16", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [0, {kind: Service, metadata: {name: web}, spec: {type: LoadBalancer}}]
  - manifest: [1, {kind: LimitRange, apiVersion: v1, metadata: {name: defaults}, spec: {limits: [{defaultRequest: {cpu: "1500m"}, type: Container}]}}]
  - apply: [1, {kind: DaemonSet, name: late-agent, replicas: 0, container: {resources: {}}, spec: {priorityClassName: priority-1000000, tolerations: []}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [2, {kind: Deployment, name: anchor, replicas: 1, container: {resources: {requests: {cpu: "100m"}}}}]
  - manifest: [2, {kind: CronJob, apiVersion: batch/v1, metadata: {name: periodic}, spec: {jobTemplate: {spec: {parallelism: 1, template: {metadata: {labels: {app: periodic}}, spec: {containers: [{name: c, command: [sleep, "25"], image: "app:1", resources: {requests: {cpu: "0"}}}], restartPolicy: Never}}}}, schedule: "* * * * *"}}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 6, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {tolerations: [{key: dedicated, operator: Exists}], topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w0}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}]}}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 10, annotations: {karpenter.sh/do-not-disrupt: "true"}, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1", memory: "4Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w1}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}]}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 4, annotations: {kubelet.example/crashes: "yes"}, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {priorityClassName: priority-1000, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w2}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 4, annotations: {kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "500m", memory: "128Mi"}}}, spec: {nodeSelector: {kubernetes.io/os: linux}}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 2, container: {ports: [{containerPort: 9090, hostPort: 9090}], resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [1, {kind: Deployment, name: w5, replicas: 5, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 7, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: old-pool, operator: In, values: [general]}]}, {matchExpressions: [{key: pool, operator: In, values: [general]}]}]}}}}}]
  - apply: [2, {kind: Deployment, name: w7, replicas: 3, annotations: {kubelet.example/stops-in: "4s"}, container: {resources: {requests: {cpu: "500m", memory: "4Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w7}}, topologyKey: topology.kubernetes.io/zone}]}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w7}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w7}}}}]}]
  - settle
  - apply: [0, {kind: Deployment, name: w9, replicas: 1, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "5", memory: "4Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w9}}, topologyKey: topology.kubernetes.io/zone}]}}, tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}}]
  - wait: 1
  - kubectl: [1, "scale deployment w5 --replicas=1"]
  - wait: 49
  - kubectl: [0, "delete deployment w2"]
  - wait: 16
  - break_new_pods: [0, w2]
  - kubectl: [0, "delete deployment w9"]
  - wait: 20
  - kubectl: [2, "scale deployment w7 --replicas=1"]
  - manifest: [2, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "7"}}}], restartPolicy: Never}}}]
  - manifest: [2, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 5, podTemplateRef: {name: batch}}], provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io}}]
  - wait: 2
  - kubectl: [0, "scale deployment w0 --replicas=11"]
  - apply: [2, {kind: Deployment, name: train, replicas: 4, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 2, deviceClassName: gpu, selectors: [{cel: {expression: "device.attributes['gpu.example'].model == 'h100'"}}]}}]}}}}]}]
  - wait: 57
  - wait: 10
  - kubectl: [1, "scale deployment w3 --replicas=0"]
  - wait: 119
  - kubectl: [0, "scale statefulset w1 --replicas=11"]
  - wait: 95
  - kubectl: [0, "scale deployment w0 --replicas=1"]
  - wait: 125
  - apply: [0, {kind: Deployment, name: w28, replicas: 1, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w0}}, topologyKey: kubernetes.io/hostname}]}}, priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w28}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w28}}}}]}]
  - wait: 105
  - kubectl: [1, "delete deployment w4"]
  - wait: 96
  - kubectl: [0, "delete deployment w0"]
  - wait: 45
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "500m"}}}]}}}]
  - manifest: [1, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 1, podTemplateRef: {name: spare}}}]
  - settle
  - break_new_pods: [2, w7]
  - kubectl: [2, "scale deployment w7 --replicas=0"]
  - wait: 22
  - restart: [shard, 5]
  - wait: 0
