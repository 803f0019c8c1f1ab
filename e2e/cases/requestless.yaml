# Three pods without requests share the only machine with a pod that has some. That pod goes.
# Suggested by: aws/karpenter-provider-aws#1759, kubernetes/autoscaler#1747
# Right outcome: the three stay.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 4
# step: kubectl delete deployment sized
# step: wait 150
# step: settle 40
# expect: running==3 pending==0 machines==1 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: sized
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: sized}
  template:
    metadata:
      labels: {app: sized}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: plain
  labels: {stage: one}
spec:
  replicas: 3
  selector:
    matchLabels: {app: plain}
  template:
    metadata:
      labels: {app: plain}
    spec:
      containers:
      - {name: c, image: 'app:1'}
