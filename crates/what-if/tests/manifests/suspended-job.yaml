# Right: machines=1 unmet=0
# A suspended Job has no pods. The Deployment needs 2 CPUs.
# The real operator and scheduler ran every pod on 1 machine.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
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
---
apiVersion: batch/v1
kind: Job
metadata: {name: backfill}
spec:
  suspend: true
  parallelism: 10
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '4'}
