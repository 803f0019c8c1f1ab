# Replicas arrive one at a time, and each gets a 2-CPU machine of which a DaemonSet takes half. Six of these cost $0.60.
#   One 8-CPU machine at $0.28 holds all six replicas.
# Suggested by: kubernetes-sigs/karpenter#1466, aws/karpenter-provider-aws#3384
# Right outcome: the six nodes are replaced by the one that costs less than half as much.
# fleet: {"name": "small", "count": 12, "resources": {"cpu": "2", "memory": "8Gi", "pods": "110"}, "price_per_hour": 0.1}
# fleet: {"name": "large", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "price_per_hour": 0.28}
# flags: shard --reclaim-after=15s
# flags: operator --replace-after=15s
# step: start
# step: apply one
# step: running 1
# step: kubectl scale deployment web --replicas=2
# step: running 2
# step: kubectl scale deployment web --replicas=3
# step: running 3
# step: kubectl scale deployment web --replicas=4
# step: running 4
# step: kubectl scale deployment web --replicas=5
# step: running 5
# step: kubectl scale deployment web --replicas=6
# step: running 6
# step: until cents<=28 200
# step: settle 6
# expect: running==6 pending==0 killed==0 cents<=28
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: agent
  labels: {stage: one}
value: 1000
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: agent
  labels: {stage: one}
spec:
  selector:
    matchLabels: {app: agent}
  template:
    metadata:
      labels: {app: agent}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
      priorityClassName: agent
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
spec:
  replicas: 1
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
