# Forty pods mount a claim whose storage class does not exist: no machine can help them.
# Suggested by: aws/karpenter-provider-aws#2651, aws/karpenter-provider-aws#3219
# Right outcome: no machine is kept for them, and each is told.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: wait 120
# step: settle 90
# expect: running==0 untold==0 machines==0
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: shared
  labels: {stage: one}
spec:
  accessModes: [ReadWriteMany]
  storageClassName: misspelt
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
spec:
  replicas: 40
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
      volumes:
      - name: d
        persistentVolumeClaim: {claimName: shared}
