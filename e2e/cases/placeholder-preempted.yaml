# Eight placeholder pods of priority -5 fill a machine; eight real pods come and the scheduler preempts the
#   placeholders.
# Suggested by: volcano-sh/volcano#3499, kubernetes/autoscaler#735
# Right outcome: exactly one more machine is bought, and BigFleet evicts nothing.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 8
# step: apply two
# step: settle 90
# expect: running==16 pending==0 machines==2 joins==2 evictions==0
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: spare
  labels: {stage: one}
value: -5
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: spare
  labels: {stage: one}
spec:
  replicas: 8
  selector:
    matchLabels: {app: spare}
  template:
    metadata:
      labels: {app: spare}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
      priorityClassName: spare
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: two}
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
