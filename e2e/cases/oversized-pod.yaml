# One pod asks for 500 CPUs (meant: 500m). An unrelated Deployment then grows from 8 to 24.
# Suggested by: kubernetes-sigs/karpenter#678
# Right outcome: the 24 run on 3 machines; the typo waits with a Warning.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 8
# step: apply two
# step: wait 5
# step: kubectl scale deployment web --replicas=24
# step: settle 90
# expect: running==24 pending==1 untold==0 machines==3
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
spec:
  replicas: 8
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
  name: typo
  labels: {stage: two}
spec:
  containers:
  - name: c
    image: app:1
    resources:
      requests: {cpu: '500'}
  restartPolicy: Never
