expect:
  reaches: ["machines never join", "Configure dedicated"]
  at_most: {unused_cents: 20}
seed: 1798872797
clusters: 3
boot_seconds: 45
pod_demand: false
steering: false
fleet:
  - {name: general, count: 9, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 9, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 9, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 9, node_labels: {kubelet.example/attach-limit: "4"}, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "4", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "4", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - enable_renewals
  - apply: [1, {kind: Deployment, name: train, replicas: 2, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 2, deviceClassName: gpu, selectors: []}}]}}}}]}]
  - manifest: [0, {kind: Service, metadata: {name: web}, spec: {type: LoadBalancer}}]
  - apply: [1, {kind: Deployment, name: anchor, replicas: 1, container: {resources: {requests: {cpu: "100m"}}}}]
  - manifest: [1, {kind: CronJob, apiVersion: batch/v1, metadata: {name: periodic}, spec: {jobTemplate: {spec: {parallelism: 1, template: {metadata: {labels: {app: periodic}}, spec: {containers: [{name: c, command: [sleep, "2"], image: "app:1", resources: {requests: {cpu: "0"}}}], restartPolicy: Never}}}}, schedule: "* * * * *"}}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 1, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w0}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 1, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w0}}, topologyKey: kubernetes.io/hostname}]}}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 2, annotations: {kubelet.example/crashes: "yes"}, container: {resources: {requests: {cpu: "5", memory: "10Gi"}}}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 4, container: {resources: {requests: {cpu: "500m", memory: "1Gi"}}}, spec: {priorityClassName: priority-100, tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 6, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{podAffinityTerm: {labelSelector: {matchLabels: {app: w4}}, topologyKey: kubernetes.io/hostname}, weight: 100}]}}, nodeSelector: {kubernetes.io/arch: arm64}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w4}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w4}}}}]}]
  - apply: [2, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 6, container: {resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}}]
  - apply: [2, {kind: Deployment, name: w7, replicas: 3, annotations: {kubelet.example/starts-in: "150s"}, container: {resources: {requests: {cpu: "1500m", memory: "4Gi"}}}}]
  - apply: [2, {kind: Deployment, name: w8, replicas: 5, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w8}}, topologyKey: topology.kubernetes.io/zone}]}}}}]
  - settle
  - fault: [1, never_joins, 14]
  - wait: 1
  - lose_metadata
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "7"}}}], restartPolicy: Never}}}]
  - manifest: [1, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 2, podTemplateRef: {name: batch}}], provisioningClassName: check-capacity.autoscaling.x-k8s.io}}]
  - restart: [shard, 1]
  - wait: 101
  - kubectl: [2, "rollout restart deployment w7"]
  - wait: 29
  - consume: [1, {kind: Job, name: batch, replicas: 2, annotations: {autoscaling.x-k8s.io/consume-provisioning-request: batch}, container: {command: [sleep, "100"], resources: {requests: {cpu: "7"}}}, spec: {restartPolicy: Never}}]
  - wait: 92
  - kubectl: [1, "scale deployment train --replicas=2"]
  - wait: 125
  - drift
  - wait: 86
  - restart: [{operator: 2}, 5]
  - restart: [{pod_controller: 2}, 1]
  - request: [0, 8]
  - wait: 24
  - restart: [{operator: 0}, 1]
  - wait: 10
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "3"}}}]}}}]
  - manifest: [1, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 8, podTemplateRef: {name: spare}}}]
  - apply: [1, {kind: Deployment, name: hopeless19, replicas: 1, container: {resources: {requests: {cpu: "500"}}}}]
  - wait: 87
  - kubectl: [1, "delete capacitybuffer spare"]
  - wait: 2
