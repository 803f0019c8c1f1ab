# Right: machines=4..8 unmet=0
# With minDomains 4, a node takes a second pod only when four nodes have one.
# The real operator and scheduler ran every pod on 8 machines.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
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
          requests: {cpu: 500m}
      topologySpreadConstraints:
      - topologyKey: kubernetes.io/hostname
        maxSkew: 1
        minDomains: 4
        whenUnsatisfiable: DoNotSchedule
        labelSelector:
          matchLabels: {app: web}
