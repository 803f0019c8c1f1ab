# Four pods require a machine generation above 5 (operator Gt). The provider labels its machines 4 or, at a higher price, 7.
# Suggested by: kubernetes-sigs/karpenter#2890
# Right outcome: 4 pods on one machine of generation 7.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "labels": {"example.com/generation": "4"}}
# fleet: {"name": "new", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "labels": {"example.com/generation": "7"}, "price_per_hour": 0.5}
# step: start
# step: apply one
# step: settle 90
# expect: running==4 pending==0 machines==1
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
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
              - {key: example.com/generation, operator: Gt, values: ['5']}
