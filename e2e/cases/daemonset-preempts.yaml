# As daemonset-limit-range, with three 7-CPU pods. On a new node one of them can be bound before the DaemonSet has
#   created its pod, which then preempts it.
# Suggested by: aws/karpenter-provider-aws#1573
# Right outcome: no more than two rounds of wrong machines are bought, and the pods run on 16-CPU machines.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 24, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# fleet: {"name": "large", "count": 12, "resources": {"cpu": "16", "memory": "64Gi", "pods": "110"}, "price_per_hour": 1.4}
# step: start
# step: apply one
# step: apply two
# step: wait 60
# step: until running==3 40
# step: kubectl get events --field-selector=reason=Preempted
# expect: running==3 pending==0 joins<=9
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
  replicas: 3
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
