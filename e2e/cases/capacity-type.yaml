# Spot is cheaper; four pods select on-demand by BigFleet's capacity-type label.
# Suggested by: aws/karpenter-provider-aws#8046
# Right outcome: 4 pods on one on-demand machine.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# fleet: {"name": "spot", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "capacity_type": "spot", "price_per_hour": 0.1, "interruption_probability": 0.1}
# step: start
# step: apply one
# step: settle 90
# expect: running==4 pending==0 machines==1 joins==1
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
      nodeSelector: {bigfleet.lucy.sh/capacity-type: on-demand}
