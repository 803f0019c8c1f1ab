# The first workload fills one machine and later ends, leaving it empty. On the second machine: a pod that needs an hour
#   to shut down.
# Suggested by: kubernetes/autoscaler#147
# Right outcome: it is left alone, or gets its hour.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 8
# step: apply two
# step: running 9
# step: kubectl delete deployment first
# step: wait 150
# step: settle 40
# expect: running==1 pending==0 machines==1 killed==0 grace_cut==0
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
  name: slow
  labels: {stage: two}
spec:
  replicas: 1
  selector:
    matchLabels: {app: slow}
  template:
    metadata:
      labels: {app: slow}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
      terminationGracePeriodSeconds: 3600
