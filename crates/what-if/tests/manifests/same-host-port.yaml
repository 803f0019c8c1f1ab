# Right: machines=4 unmet=0
# All four pods bind host port 443, so no two share a node.
# The real operator and scheduler ran every pod on 4 machines.
apiVersion: apps/v1
kind: Deployment
metadata: {name: edge}
spec:
  replicas: 2
  selector:
    matchLabels: {app: edge}
  template:
    metadata:
      labels: {app: edge}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
        ports: [{containerPort: 8443, hostPort: 443}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: gateway}
spec:
  replicas: 2
  selector:
    matchLabels: {app: gateway}
  template:
    metadata:
      labels: {app: gateway}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: 500m}
        ports: [{containerPort: 8443, hostPort: 443}]
