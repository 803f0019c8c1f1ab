# The first workload fills one machine and later ends, leaving it empty. On the second machine: a single replica whose
#   budget allows no disruption.
# Suggested by: kubernetes-sigs/karpenter#2600
# Right outcome: a scale-down that only saves money never takes the node from under it.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 8
# step: apply two
# step: running 9
# step: kubectl delete deployment first
# step: wait 690
# step: settle 70
# expect: running==1 pending==0 machines==1 evictions==0 killed==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: first
  labels: {stage: one}
spec:
  replicas: 8
  selector:
    matchLabels: {app: first}
  template:
    metadata:
      labels: {app: first}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: only
  labels: {stage: two}
spec:
  replicas: 1
  selector:
    matchLabels: {app: only}
  template:
    metadata:
      labels: {app: only}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: only
  labels: {stage: two}
spec:
  minAvailable: 1
  selector:
    matchLabels: {app: only}
