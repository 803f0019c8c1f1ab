# Node affinity with two alternatives on different labels; only the second exists in this fleet.
# Suggested by: aws/karpenter-provider-aws#3569, aws/karpenter-provider-aws#2971
# Right outcome: 2 pods on one machine.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "labels": {"pool": "general"}}
# step: start
# step: apply one
# step: settle 90
# expect: running==2 pending==0 machines==1 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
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
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: old-group
                operator: In
                values: [general]
            - matchExpressions:
              - key: pool
                operator: In
                values: [general]
