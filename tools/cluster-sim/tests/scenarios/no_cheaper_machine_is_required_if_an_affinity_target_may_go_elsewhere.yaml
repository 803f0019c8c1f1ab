expect:
  reaches: ["an affinity target may go to another node"]
seed: 1798829967
clusters: 3
boot_seconds: 45
pod_demand: false
steering: false
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 3, labels: {example.com/generation: "4"}, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 3, node_labels: {kubelet.example/attach-limit: "3"}, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "3", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "3", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - disruption_file: "evictionCost: 0"
  - apply: [0, {kind: Deployment, name: w0, replicas: 7, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, spec: {priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 4, container: {resources: {requests: {cpu: "100m", memory: "10Gi"}}}}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 3, container: {resources: {requests: {cpu: "3", memory: "10Gi"}}}}]
  - apply: [1, {kind: Deployment, name: w3, replicas: 9, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}, container: {resources: {requests: {cpu: "1", memory: "4Gi"}}}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 3, container: {resources: {requests: {cpu: "1", memory: "4Gi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}}}]
  - apply: [2, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [2, {kind: Deployment, name: w6, replicas: 1, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w6}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}}]
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "500m"}}}]}}}]
  - manifest: [1, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 1, podTemplateRef: {name: spare}}}]
  - apply: [2, {kind: Deployment, name: w7, replicas: 6, container: {resources: {requests: {cpu: "1", memory: "128Mi"}}}}]
  - apply: [2, {kind: Deployment, name: w8, replicas: 6, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "1500m", memory: "10Gi"}}}, spec: {priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - settle
  - apply: [0, {kind: Deployment, name: w10, replicas: 1, container: {resources: {requests: {cpu: "1500m", memory: "10Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w0}}, topologyKey: topology.kubernetes.io/zone}]}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w10}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w10}}}}]}]
  - manifest: [2, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "3"}}}], restartPolicy: Never}}}]
  - manifest: [2, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 400, podTemplateRef: {name: batch}}], provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io}}]
  - wait: 49
  - apply: [2, {kind: Deployment, name: train, replicas: 3, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 1, deviceClassName: gpu, selectors: []}}]}}}}]}]
  - wait: 199
  - kubectl: [1, "delete capacitybuffer spare"]
  - wait: 165
  - consume: [2, {kind: Job, name: batch, replicas: 400, annotations: {autoscaling.x-k8s.io/consume-provisioning-request: batch}, container: {command: [sleep, "100"], resources: {requests: {cpu: "3"}}}, spec: {restartPolicy: Never}}]
  - kubectl: [0, "scale deployment w1 --replicas=9"]
  - wait: 156
  - kubectl: [2, "scale deployment train --replicas=2"]
  - wait: 116
