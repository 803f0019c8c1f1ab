# One node is half full and the other becomes empty. A CronJob runs a 100m pod for 10 s every minute, and the scheduler
#   puts it on the emptier node.
# Suggested by: kubernetes-sigs/karpenter#1921
# Right outcome: one machine goes, because everything fits on the other at all times. No Job is evicted.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 8
# step: apply two
# step: running 12
# step: apply three
# step: reach running==13
# step: wait 20
# step: kubectl delete deployment first
# step: until machines==1 190
# expect: running>=4 machines==1 joins==2 killed==0 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: first
  labels: {stage: one}
spec:
  replicas: 8
  selector:
    matchLabels: {app: first}
  template:
    metadata:
      labels: {app: first}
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
apiVersion: batch/v1
kind: CronJob
metadata:
  name: report
  labels: {stage: three}
spec:
  schedule: '* * * * *'
  jobTemplate:
    spec:
      template:
        metadata:
          annotations: {kubelet.example/runs-for: 10s}
        spec:
          containers:
          - name: c
            image: app:1
            resources:
              requests: {cpu: 100m}
          restartPolicy: Never
