# Right: machines=1 unmet=0
# Terms are alternatives. No machine meets the first, and zone-b meets the second.
# The real operator and scheduler ran every pod on 1 machine.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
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
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - {key: node.kubernetes.io/instance-type, operator: In, values: [xlarge]}
            - matchExpressions:
              - {key: topology.kubernetes.io/zone, operator: In, values: [zone-b]}
