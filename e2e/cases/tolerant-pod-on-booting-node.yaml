# A pod that tolerates every taint is bound to a new node before that is Ready. Six other pods wait for the same node.
# Right outcome: the node still counts as coming, so no second machine is bought.
# fleet: {"name": "m", "count": 4, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 7
# expect: running==7 machines==1 creates==1
apiVersion: apps/v1
kind: Deployment
metadata:
  name: agent
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: agent}
  template:
    metadata:
      labels: {app: agent}
    spec:
      tolerations: [{operator: Exists}]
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
  replicas: 6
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
