# A 1.5-CPU DaemonSet and one 7-CPU pod; machines of 8 and of 16 CPUs.
# Suggested by: kubernetes-sigs/karpenter#1185
# Right outcome: one 16-CPU machine.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# fleet: {"name": "large", "count": 12, "resources": {"cpu": "16", "memory": "64Gi", "pods": "110"}, "price_per_hour": 0.8}
# step: start
# step: apply one
# step: settle 90
# expect: running==1 pending==0 machines==1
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
          requests: {cpu: 1500m}
      priorityClassName: agent
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: big
  labels: {stage: one}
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
