# A GPU pod ends, and four web pods arrive before its $4 machine is released. The figure has no price, so a last pod,
#   which BigFleet is told to ignore, asks for a GPU: it runs only if the GPU machine is still there.
# Suggested by: aws/karpenter-provider-aws#5798
# Right outcome: the web pods end on one $0.40 machine and the GPU machine goes (the probe stays Pending).
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# fleet: {"name": "gpu", "count": 2, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110", "nvidia.com/gpu": "1"}, "price_per_hour": 4.0}
# step: start
# step: apply one
# step: running 1
# step: kubectl delete deployment trainer
# step: wait 20
# step: apply two
# step: running 4
# step: wait 240
# step: settle 70
# step: apply probe
# step: wait 8
# expect: running==4 pending==1 machines==1 killed==0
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
      labels: {app: trainer}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
          limits: {nvidia.com/gpu: '1'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: two}
spec:
  replicas: 4
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
---
apiVersion: v1
kind: Pod
metadata:
  name: probe
  labels: {stage: probe}
  annotations: {bigfleet.lucy.sh/ignore: 'true'}
spec:
  containers:
  - name: c
    image: app:1
    resources:
      limits: {nvidia.com/gpu: '1'}
