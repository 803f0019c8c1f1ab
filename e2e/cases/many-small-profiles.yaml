# Six 100m pods that all fit any machine, with three selectors and two priorities.
# Suggested by: aws/karpenter-provider-aws#1443, aws/karpenter-provider-aws#5705
# Right outcome: one machine.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "labels": {"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}}
# step: start
# step: apply one
# step: settle 90
# expect: running==6 pending==0 machines==1 evictions==0 joins==1
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: high
  labels: {stage: one}
value: 1000
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app-00
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: app-00}
  template:
    metadata:
      labels: {app: app-00}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: 100m}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app-01
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: app-01}
  template:
    metadata:
      labels: {app: app-01}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: 100m}
      priorityClassName: high
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app-10
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: app-10}
  template:
    metadata:
      labels: {app: app-10}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: 100m}
      nodeSelector: {kubernetes.io/os: linux}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app-11
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: app-11}
  template:
    metadata:
      labels: {app: app-11}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: 100m}
      nodeSelector: {kubernetes.io/os: linux}
      priorityClassName: high
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app-20
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: app-20}
  template:
    metadata:
      labels: {app: app-20}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: 100m}
      nodeSelector: {kubernetes.io/os: linux, kubernetes.io/arch: amd64}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app-21
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: app-21}
  template:
    metadata:
      labels: {app: app-21}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: 100m}
      nodeSelector: {kubernetes.io/os: linux, kubernetes.io/arch: amd64}
      priorityClassName: high
