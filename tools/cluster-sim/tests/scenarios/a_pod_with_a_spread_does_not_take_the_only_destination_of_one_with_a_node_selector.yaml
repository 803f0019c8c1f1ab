expect:
  reaches: ["operator: evicts"]
  at_most: {unused_cents: 15}
seed: 1798819752
clusters: 2
boot_seconds: 45
pod_demand: true
steering: false
fleet:
  - {name: general, count: 12, labels: {example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 12, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 12, labels: {kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, count: 12, labels: {example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, count: 12, price_per_hour: 0.27, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, count: 12, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 3, annotations: {karpenter.sh/do-not-disrupt: "true"}, container: {resources: {requests: {cpu: "3", memory: "10Gi"}}}, spec: {nodeSelector: {kubernetes.io/arch: amd64}, priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [0, {kind: Deployment, name: w2, replicas: 10, container: {resources: {requests: {cpu: "1", memory: "10Gi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-c}}}]
  - apply: [0, {kind: Deployment, name: w3, replicas: 5, container: {resources: {requests: {cpu: "1", memory: "10Gi"}}}, spec: {topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w3}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}}]
  - apply: [1, {kind: Deployment, name: w4, replicas: 7, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, spec: {priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [1, {kind: Deployment, name: w5, replicas: 6, container: {resources: {requests: {cpu: "100m", memory: "1Gi"}}}, spec: {nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}}}]
  - apply: [1, {kind: StatefulSet, name: w6, replicas: 6, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "1500m", memory: "10Gi"}}}, spec: {nodeSelector: {kubernetes.io/arch: arm64}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}]}]
  - settle
  - kubectl: [0, "scale deployment w3 --replicas=8"]
  - wait: 0
  - restart: [{pod_controller: 0}, 1]
  - wait: 93
  - fault: [0, node_deleted, 1]
  - wait: 56
  - kubectl: [0, "scale deployment w2 --replicas=4"]
  - wait: 0
  - settle
  - kubectl: [0, "scale deployment w3 --replicas=4"]
  - wait: 41
  - kubectl: [1, "scale statefulset w6 --replicas=8"]
  - wait: 2
  - kubectl: [1, "scale deployment w4 --replicas=9"]
  - wait: 108
  - kubectl: [1, "scale deployment w5 --replicas=0"]
  - wait: 22
  - kubectl: [1, "scale statefulset w6 --replicas=12"]
  - wait: 0
  - kubectl: [1, "delete statefulset w6"]
  - wait: 12
