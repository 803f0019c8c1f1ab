# One job must share a zone: 12 CPU pods and one GPU pod. Both zones have CPU machines; only zone-b has a GPU machine.
# Suggested by: aws/karpenter-provider-aws#3109
# Right outcome: all 13 run, in zone-b, on the GPU machine and one or two others.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "zones": ["zone-a", "zone-b"]}
# fleet: {"name": "gpu", "count": 1, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110", "nvidia.com/gpu": "1"}, "price_per_hour": 4.0, "zones": ["zone-b"]}
# step: start
# step: apply one
# step: settle 90
# expect: running==13 pending==0 machines<=3 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: loader
  labels: {stage: one}
spec:
  replicas: 12
  selector:
    matchLabels: {app: loader}
  template:
    metadata:
      labels: {app: loader, job: one}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: topology.kubernetes.io/zone
            labelSelector:
              matchLabels: {job: one}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: trainer
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: trainer}
  template:
    metadata:
      labels: {app: trainer, job: one}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
          limits: {nvidia.com/gpu: '1'}
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: topology.kubernetes.io/zone
            labelSelector:
              matchLabels: {job: one}
