# Right: machines=3 unmet=0
# With hostNetwork the API server makes each container port a host port, so no two pods share a node.
# The real operator and scheduler ran every pod on 3 machines.
apiVersion: apps/v1
kind: Deployment
metadata: {name: edge}
spec:
  replicas: 3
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
        ports: [{containerPort: 443}]
      hostNetwork: true
