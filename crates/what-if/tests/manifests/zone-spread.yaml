# Right: machines=3 zones=3 unmet=0
# With minDomains 3, each of the three zones needs a node for two pods.
# The real operator and scheduler ran every pod on 3 machines.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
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
      topologySpreadConstraints:
      - topologyKey: topology.kubernetes.io/zone
        maxSkew: 1
        minDomains: 3
        whenUnsatisfiable: DoNotSchedule
        labelSelector:
          matchLabels: {app: web}
