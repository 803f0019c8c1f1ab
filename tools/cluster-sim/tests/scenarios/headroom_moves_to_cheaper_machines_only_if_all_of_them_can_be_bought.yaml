expect:
  reaches: ["the pool main is limited to 20 cpu", "CapacityBuffer"]
seed: 1022
clusters: 2
boot_seconds: 10
pod_demand: false
steering: true
fleet:
  - {name: general, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: small, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true", example.com/generation: "4"}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.11, resources: {cpu: "2", memory: "8Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: memory, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.27, resources: {cpu: "4", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: dedicated, capacity_type: on-demand, count: 12, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, node_labels: {kubelet.example/attach-limit: "2"}, node_taints: [{effect: NoSchedule, key: dedicated, value: batch}], price_per_hour: 0.3, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, capacity_type: on-demand, count: 6, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, capacity_type: on-demand, count: 6, interruption_probability: 0.0, labels: {bigfleet.lucy.sh/single-use: "true"}, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - apply: [0, {kind: Deployment, name: anchor, replicas: 1, container: {resources: {requests: {cpu: "100m"}}}}]
  - manifest: [0, {kind: CronJob, apiVersion: batch/v1, metadata: {name: periodic}, spec: {jobTemplate: {spec: {parallelism: 1, template: {metadata: {labels: {app: periodic}}, spec: {containers: [{name: c, command: [sleep, "10"], image: "app:1", resources: {requests: {cpu: "0"}}}], restartPolicy: Never}}}}, schedule: "* * * * *"}}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: team}, spec: {template: {metadata: {labels: {team: data}}, spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: In, values: [general, gpu]}], taints: [{effect: NoSchedule, key: team, value: data}]}}, weight: 10}}]
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "7"}}}], restartPolicy: Never}}}]
  - manifest: [1, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 2, podTemplateRef: {name: batch}}], provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io}}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: extra}, spec: {template: {spec: {requirements: []}}, weight: 1}}]
  - manifest: [1, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {disruption: {drift: true}, limits: {cpu: "8"}, template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: In, values: [general, dedicated]}], terminationGracePeriod: "1m"}}, weight: 50}}]
  - manifest: [0, {kind: CapacityPool, apiVersion: bigfleet.lucy.sh/v1alpha1, metadata: {name: main}, spec: {limits: {cpu: "20"}, template: {spec: {requirements: []}}, weight: 1}}]
  - wait: 3
  - apply: [0, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "100m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [0, {kind: StatefulSet, name: w1, replicas: 3, container: {resources: {limits: {nvidia.com/gpu: "1"}, requests: {cpu: "1500m", memory: "128Mi", nvidia.com/gpu: "1"}}}, spec: {priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [1, {kind: DaemonSet, name: agent, replicas: 0, container: {resources: {requests: {cpu: "500m", memory: "256Mi"}}}, spec: {priorityClassName: priority-1000000, tolerations: [{operator: Exists}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000000}, value: 1000000}]}]
  - apply: [1, {kind: StatefulSet, name: w3, replicas: 6, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {priorityClassName: priority-1000, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w3}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-1000}, value: 1000}]}]
  - wait: 22
  - kubectl: [1, "delete statefulset w3"]
  - wait: 41
  - apply: [1, {kind: Deployment, name: w7, replicas: 2, container: {resources: {}}, spec: {tolerations: [{key: team, operator: Exists}]}}]
  - wait: 2
  - kubectl: [0, "scale statefulset w1 --replicas=1"]
  - wait: 43
  - wait: 55
  - consume: [1, {kind: Job, name: batch, replicas: 2, annotations: {autoscaling.x-k8s.io/consume-provisioning-request: batch}, container: {command: [sleep, "100"], resources: {requests: {cpu: "7"}}}, spec: {restartPolicy: Never}}]
  - kubectl: [0, "scale statefulset w1 --replicas=0"]
  - manifest: [0, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "3"}}}]}}}]
  - manifest: [0, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 4, podTemplateRef: {name: spare}}}]
  - wait: 46
  - wait: 18
  - restart: [shard, 1]
  - wait: 0
  - apply: [1, {kind: Pod, name: p16, replicas: 1, container: {resources: {requests: {cpu: "500m"}}}}]
  - apply: [0, {kind: Deployment, name: train, replicas: 2, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 2, deviceClassName: gpu, selectors: []}}]}}}}]}]
  - wait: 2
  - kubectl: [1, "rollout restart deployment w7"]
  - wait: 2
  - manifest: [1, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 227
  - kubectl: [1, "delete resourcequota strict"]
  - wait: 1
  - restart: [{pod_controller: 1}, 5]
  - wait: 2
  - restart: [{pod_controller: 0}, 5]
  - wait: 51
  - settle
  - fault: [1, node_deleted, 6]
  - wait: 17
  - kubectl: [1, "delete deployment w7"]
  - wait: 9
  - restart: [shard, 1]
  - wait: 44
  - apply: [1, {kind: StatefulSet, name: w31, replicas: 3, annotations: {kubelet.example/stops-in: "1000h"}, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {tolerations: [{key: team, operator: Exists}], topologySpreadConstraints: [{labelSelector: {matchLabels: {app: w31}}, maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}}]
  - wait: 27
  - kubectl: [1, "scale statefulset w31 --replicas=8"]
  - wait: 45
  - lose_metadata
  - restart: [shard, 1]
  - wait: 13
