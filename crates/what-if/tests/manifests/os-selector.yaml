# Right: machines=1 unmet=0
# A machine that declares no OS is taken for linux (docs/scheduling.md).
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
      nodeSelector: {kubernetes.io/os: linux}
