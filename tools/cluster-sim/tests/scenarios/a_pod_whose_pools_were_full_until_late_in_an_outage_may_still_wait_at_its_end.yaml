expect:
  reaches: ["until late in the outage", "on w0-r1-18: Machine memory/"]
seed: 1799389301
clusters: 2
boot_seconds: 45
pod_demand: true
steering: false
plan_millis: 3
fleet:
  - {name: general, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 3, interruption_probability: 0.0, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 3, interruption_probability: 0.0, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, capacity_type: on-demand, count: 3, interruption_probability: 0.0, node_labels: {kubelet.example/attach-limit: "4"}, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, capacity_type: on-demand, count: 6, interruption_probability: 0.0, node_labels: {kubelet.example/attach-limit: "4", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, capacity_type: on-demand, count: 6, interruption_probability: 0.0, node_labels: {kubelet.example/attach-limit: "4", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {limits: {cpu: "8"}, template: {spec: {requirements: []}}, weight: 50}}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 3, container: {ports: [{containerPort: 8080, hostPort: 8080}], resources: {requests: {cpu: "1", memory: "1Gi"}}}, spec: {tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}}]
  - apply: [0, {kind: Deployment, name: train, replicas: 4, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 2, deviceClassName: gpu, selectors: []}}]}}}}]}]
  - pause: false
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {limits: {nodes: "2"}, template: {spec: {requirements: []}}, weight: 1}}]
  - wait: 40
  - kubectl: [0, "scale deployment train --replicas=2"]
  - outage: [zone-a, 629]
