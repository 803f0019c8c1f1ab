# Ten 5-CPU pods on 8-CPU machines.
# Suggested by: kubernetes-sigs/kueue#407
# Right outcome: 10 pods on 10 machines.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: settle 90
# expect: running==10 pending==0 machines==10 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: big
  labels: {stage: one}
spec:
  replicas: 10
  selector:
    matchLabels: {app: big}
  template:
    metadata:
      labels: {app: big}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '5'}
