# Control: two full machines are each left with three unprotected replicas.
# Right outcome: one machine goes, after its three pods have moved.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 8
# step: apply two
# step: running 16
# step: kubectl scale deployment first second --replicas=3
# step: wait 150
# step: settle 40
# expect: running==6 pending==0 machines==1 evictions<=3 killed==0 joins==2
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
  name: second
  labels: {stage: two}
spec:
  replicas: 8
  selector:
    matchLabels: {app: second}
  template:
    metadata:
      labels: {app: second}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
