# Three of six nodes are in zone-a, which is slightly cheaper. That zone fails: its nodes go unready, and the provider
#   still accepts calls for it, but new hosts there never boot.
# Suggested by: kubernetes/autoscaler#185, kubernetes/autoscaler#7314
# Right outcome: within three minutes the pods run on new machines in zone-b.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "a", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "price_per_hour": 0.38}
# fleet: {"name": "b", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "zones": ["zone-b"]}
# step: start
# step: apply one
# step: running 6
# step: apply two
# step: running 12
# step: settle 6
# step: outage zone-a
# step: reach running==6
# step: until running==12 180
# expect: running==12 pending==0 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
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
          requests: {cpu: '4'}
      tolerations:
      - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 5}
      - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 5}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: batch
  labels: {stage: two}
spec:
  replicas: 6
  selector:
    matchLabels: {app: batch}
  template:
    metadata:
      labels: {app: batch}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '4'}
      nodeSelector: {topology.kubernetes.io/zone: zone-b}
