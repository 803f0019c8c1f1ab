# Pods select kubernetes.io/os=linux, which every kubelet sets and the provider does not list. They run beside another
#   pod, which then goes.
# Suggested by: kubernetes/autoscaler#3733
# Right outcome: they stay.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 3
# step: kubectl delete deployment other
# step: wait 150
# step: settle 40
# expect: running==2 pending==0 machines==1 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: other
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: other}
  template:
    metadata:
      labels: {app: other}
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
  name: web
  labels: {stage: one}
spec:
  replicas: 2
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
      nodeSelector: {kubernetes.io/os: linux}
