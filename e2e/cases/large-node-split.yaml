# A large batch pod ends and leaves five 2-CPU replicas on a 48-CPU machine at $2.40. Two 8-CPU machines would hold them
#   for $0.80.
# Suggested by: kubernetes-sigs/karpenter#1442
# Right outcome: the large node is replaced by two small ones.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# fleet: {"name": "large", "count": 12, "resources": {"cpu": "48", "memory": "192Gi", "pods": "110"}, "price_per_hour": 2.4}
# flags: shard --reclaim-after=15s
# flags: operator --replace-after=15s
# step: start
# step: apply one
# step: running 1
# step: apply two
# step: running 6
# step: kubectl delete deployment batch
# step: until cents<=80 200
# step: settle 6
# expect: running==5 pending==0 killed==0 cents<=80
apiVersion: apps/v1
kind: Deployment
metadata:
  name: batch
  labels: {stage: one}
spec:
  replicas: 1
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
          requests: {cpu: '36'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: two}
spec:
  replicas: 5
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
          requests: {cpu: '2'}
