expect:
  reaches: ["operator: uncordons", "proposes to reclaim"]
  at_most: {unused_cents: 14}
seed: 1798821161
clusters: 3
boot_seconds: 2
pod_demand: false
steering: false
fleet:
  - {name: general, count: 3, labels: {example.com/generation: "7", pool: general}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.4, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: gpu, count: 3, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 2.5, resources: {cpu: "8", memory: "32Gi", nvidia.com/gpu: "2", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: arm, count: 3, labels: {kubernetes.io/arch: arm64}, node_labels: {kubelet.example/attach-limit: "2"}, price_per_hour: 0.45, resources: {cpu: "8", memory: "32Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: a100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: a100}, price_per_hour: 4.0, resources: {cpu: "16", example.com/gpu: "2", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
  - {name: h100, count: 6, node_labels: {kubelet.example/attach-limit: "2", kubelet.example/gpu-model: h100}, price_per_hour: 9.0, resources: {cpu: "16", example.com/gpu: "4", memory: "64Gi", pods: "110"}, zones: [zone-a, zone-b, zone-c]}
steps:
  - manifest: [0, {kind: Service, metadata: {name: web}, spec: {type: LoadBalancer}}]
  - apply: [2, {kind: Deployment, name: anchor, replicas: 1, container: {resources: {requests: {cpu: "100m"}}}}]
  - manifest: [2, {kind: CronJob, apiVersion: batch/v1, metadata: {name: periodic}, spec: {jobTemplate: {spec: {parallelism: 1, template: {metadata: {labels: {app: periodic}}, spec: {containers: [{name: c, command: [sleep, "25"], image: "app:1", resources: {requests: {cpu: "0"}}}], restartPolicy: Never}}}}, schedule: "* * * * *"}}]
  - manifest: [2, {kind: PodTemplate, apiVersion: v1, metadata: {name: spare}, template: {metadata: {labels: {app: spare}}, spec: {containers: [{name: c, image: "app:1", resources: {requests: {cpu: "3"}}}]}}}]
  - manifest: [2, {kind: CapacityBuffer, apiVersion: autoscaling.x-k8s.io/v1beta1, metadata: {name: spare}, spec: {replicas: 7, podTemplateRef: {name: spare}}}]
  - apply: [0, {kind: Deployment, name: w0, replicas: 1, container: {resources: {requests: {cpu: "5", memory: "4Gi"}}}, spec: {priorityClassName: priority-100}, with: [{kind: PriorityClass, apiVersion: scheduling.k8s.io/v1, metadata: {name: priority-100}, value: 100}]}]
  - apply: [0, {kind: Deployment, name: w1, replicas: 2, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w1}}, topologyKey: topology.kubernetes.io/zone}]}}}, with: [{kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w1}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: w1}}}}]}]
  - apply: [1, {kind: Deployment, name: w2, replicas: 4, annotations: {kubelet.example/starts-in: "10s"}, container: {resources: {requests: {cpu: "3", memory: "1Gi"}}}, spec: {terminationGracePeriodSeconds: 200}}]
  - apply: [2, {kind: StatefulSet, name: w3, replicas: 2, container: {resources: {requests: {cpu: "1500m", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w3}}, topologyKey: kubernetes.io/hostname}]}}, tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}}]
  - apply: [2, {kind: Deployment, name: w4, replicas: 3, annotations: {kubelet.example/stops-in: "4s"}, container: {resources: {requests: {cpu: "1500m", memory: "128Mi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w4}}, topologyKey: topology.kubernetes.io/zone}]}}, terminationGracePeriodSeconds: 200}}]
  - wait: 164
  - apply: [0, {kind: Deployment, name: w6, replicas: 2, container: {resources: {requests: {cpu: "3", memory: "128Mi"}}}, spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: example.com/generation, operator: Gt, values: ["5"]}]}]}}}}}]
  - wait: 99
  - apply: [2, {kind: Deployment, name: hopeless8, replicas: 1, container: {resources: {requests: {cpu: "500"}}}, spec: {tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists}]}}]
  - wait: 34
  - restart: [{operator: 2}, 5]
  - wait: 124
  - kubectl: [1, "scale deployment w2 --replicas=6"]
  - wait: 2
  - manifest: [1, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 206
  - kubectl: [1, "delete resourcequota strict"]
  - wait: 110
  - kubectl: [2, "scale statefulset w3 --replicas=1"]
  - wait: 113
  - kubectl: [0, "scale deployment w0 --replicas=3"]
  - wait: 35
  - settle
  - outage: [zone-c, 662]
  - kubectl: [2, "scale statefulset w3 --replicas=5"]
  - wait: 2
  - manifest: [1, {kind: PodTemplate, apiVersion: v1, metadata: {name: batch}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: c, command: [sleep, "100"], image: "app:1", resources: {requests: {cpu: "7"}}}], restartPolicy: Never}}}]
  - manifest: [1, {kind: ProvisioningRequest, apiVersion: autoscaling.x-k8s.io/v1, metadata: {name: batch}, spec: {parameters: {noRetry: "true"}, podSets: [{count: 2, podTemplateRef: {name: batch}}], provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io}}]
  - manifest: [2, {kind: ResourceQuota, apiVersion: v1, metadata: {name: strict}, spec: {hard: {requests.example.com/licence: "1"}}}]
  - wait: 365
  - kubectl: [2, "delete resourcequota strict"]
  - wait: 56
  - apply: [0, {kind: Deployment, name: hopeless21, replicas: 2, container: {resources: {requests: {cpu: "1"}}}, spec: {nodeSelector: {pool: misspelt}, topologySpreadConstraints: [{labelSelector: {matchLabels: {app: hopeless21}}, maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}]}}]
  - wait: 13
  - kubectl: [0, "scale deployment w1 --replicas=1"]
  - wait: 17
  - wait: 91
  - kubectl: [0, "scale deployment w6 --replicas=4"]
  - wait: 43
  - fault: [0, node_cordoned, 15]
  - wait: 147
  - consume: [1, {kind: Job, name: batch, replicas: 2, annotations: {autoscaling.x-k8s.io/consume-provisioning-request: batch}, container: {command: [sleep, "100"], resources: {requests: {cpu: "7"}}}, spec: {restartPolicy: Never}}]
  - wait: 19
  - apply: [2, {kind: Deployment, name: train, replicas: 4, container: {resources: {requests: {cpu: "1"}}}, spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: train}]}, with: [{kind: DeviceClass, apiVersion: resource.k8s.io/v1, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, {kind: ResourceClaimTemplate, apiVersion: resource.k8s.io/v1, metadata: {name: train}, spec: {spec: {devices: {requests: [{name: gpu, exactly: {count: 1, deviceClassName: gpu, selectors: []}}]}}}}]}]
  - fault: [2, kubelet_dies, 9]
  - wait: 127
  - wait: 32
  - kubectl: [2, "scale deployment train --replicas=2"]
  - kubectl: [1, "delete deployment w2"]
  - wait: 104
  - apply: [1, {kind: Deployment, name: hopeless34, replicas: 1, annotations: {kubelet.example/crashes: "yes"}, container: {resources: {requests: {cpu: "500"}}}}]
  - wait: 2
  - apply: [2, {kind: StatefulSet, name: w36, replicas: 2, claim: {kind: PersistentVolumeClaim, apiVersion: v1, metadata: {name: data}, spec: {storageClassName: zonal}}, container: {resources: {requests: {cpu: "5", memory: "1Gi"}}}, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: w3}}, topologyKey: kubernetes.io/hostname}]}}}, with: [{kind: StorageClass, apiVersion: storage.k8s.io/v1, metadata: {name: zonal}, provisioner: disk.example, volumeBindingMode: WaitForFirstConsumer}, {kind: PodDisruptionBudget, apiVersion: policy/v1, metadata: {name: w36}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: w36}}}}]}]
  - wait: 2
