expect:
  reaches: ["short-lived=true", "its pods have room elsewhere"]
seed: 7000113
clusters: 2
boot_seconds: 10
pod_demand: true
steering: true
plan_millis: 0
fleet:
  - {name: general, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "7", pool: general}, price_per_hour: 0.4, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, price_per_hour: 2.5, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", kubernetes.io/arch: arm64}, price_per_hour: 0.45, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "4"}, price_per_hour: 0.11, reserved: {cpu: "100m", memory: "1Gi"}, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [0, {kind: CronJob, apiVersion: batch/v1, metadata: {name: periodic}, spec: {jobTemplate: {spec: {parallelism: 1, template: {metadata: {labels: {app: periodic}}, spec: {containers: [{name: c, command: [sleep, "25"], image: "app:1", resources: {requests: {cpu: "0"}}}], restartPolicy: Never}}}}, schedule: "* * * * *"}}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 6, container: {resources: {requests: {cpu: "1500m", memory: "10Gi"}}}, spec: {priorityClassName: priority-1000}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 3, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false", kubelet.example/starts-in: "45s"}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {nodeSelector: {topology.kubernetes.io/zone: zone-b}}}]
  - kubectl: [0, "scale deployment w2 --replicas=1"]
