# As small-nodes-merge, while an unrelated GPU machine in another zone does not finish booting.
# Right outcome: the six small nodes are still replaced by one.
# fleet: {"name": "small", "count": 12, "resources": {"cpu": "2", "memory": "8Gi", "pods": "110"}, "price_per_hour": 0.1}
# fleet: {"name": "large", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "price_per_hour": 0.28}
# fleet: {"name": "gpu", "count": 1, "zones": ["zone-b"], "resources": {"cpu": "8", "memory": "32Gi", "pods": "110", "nvidia.com/gpu": "1"}, "price_per_hour": 3}
# flags: shard --reclaim-after=15s
# flags: operator --replace-after=30s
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
# step: outage zone-b
# step: apply two
# step: until machines<=2 240
# step: settle 6
# expect: running==6 pending==1 killed==0 evictions>=6 machines<=2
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
---
apiVersion: v1
kind: Pod
metadata:
  name: trainer
  labels: {stage: two}
spec:
  containers:
  - name: c
    image: app:1
    resources:
      requests: {cpu: '7', nvidia.com/gpu: '1'}
      limits: {nvidia.com/gpu: '1'}
