# Control: pods select arm64, the provider labels its machines, amd64 is cheaper.
# Suggested by: kubernetes/autoscaler#8347
# Right outcome: 12 pods on 2 arm64 machines.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "labels": {"kubernetes.io/arch": "amd64"}}
# fleet: {"name": "arm", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "price_per_hour": 0.5, "labels": {"kubernetes.io/arch": "arm64"}}
# step: start
# step: apply one
# step: settle 90
# expect: running==12 pending==0 machines==2 evictions==0 joins==2
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
spec:
  replicas: 12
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
      nodeSelector: {kubernetes.io/arch: arm64}
