# The cheapest machines register with a taint; the pods do not tolerate it. (A provider has no field to declare taints.)
# Suggested by: kubernetes/autoscaler#2434
# Right outcome: 4 pods on one untainted machine.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# fleet: {"name": "batch", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "price_per_hour": 0.2, "node_taints": [{"key": "dedicated", "value": "batch", "effect": "NoSchedule"}]}
# step: start
# step: apply one
# step: settle 90
# expect: running==4 pending==0 machines==1 evictions==0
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
