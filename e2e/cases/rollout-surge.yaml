# Sixteen replicas fill 2 machines and are restarted with the default surge.
# Suggested by: aws/karpenter-provider-aws#2468
# Right outcome: back on 2 machines; at most the surge is moved.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 16
# step: kubectl rollout restart deployment web
# step: wait 150
# step: settle 40
# expect: running==16 pending==0 machines==2 evictions<=5
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
spec:
  replicas: 16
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
