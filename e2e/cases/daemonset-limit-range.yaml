# A DaemonSet has no requests, and a LimitRange gives its pods 1.5 CPUs. One 7-CPU pod; machines of 8 and of 16 CPUs.
# Suggested by: aws/karpenter-provider-aws#3199
# Right outcome: the pod runs on a 16-CPU machine, at the latest once two wrong machines have shown what the DaemonSet
#   takes.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# fleet: {"name": "large", "count": 12, "resources": {"cpu": "16", "memory": "64Gi", "pods": "110"}, "price_per_hour": 0.8}
# flags: shard --reclaim-after=15s
# step: start
# step: apply one
# step: apply two
# step: wait 30
# step: until running==1 60
# step: settle 30
# expect: running==1 pending==0 machines==1 joins<=3
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: agent
  labels: {stage: one}
value: 1000
---
apiVersion: v1
kind: LimitRange
metadata:
  name: defaults
  labels: {stage: one}
spec:
  limits:
  - type: Container
    defaultRequest: {cpu: 1500m}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: agent
  labels: {stage: two}
spec:
  selector:
    matchLabels: {app: agent}
  template:
    metadata:
      labels: {app: agent}
    spec:
      containers:
      - {name: c, image: 'app:1'}
      priorityClassName: agent
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: big
  labels: {stage: two}
spec:
  replicas: 1
  selector:
    matchLabels: {app: big}
  template:
    metadata:
      labels: {app: big}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '7'}
