# An agent comes as two DaemonSets: 250m on small machines and 3 CPUs on the others. A large node is full, and a 3-CPU
#   pod arrives.
# Suggested by: kubernetes-sigs/karpenter#715, aws/karpenter-provider-aws#3762
# Right outcome: only the small agent counts against a small machine, so one of those is bought.
# fleet: {"name": "small", "count": 12, "resources": {"cpu": "4", "memory": "16Gi", "pods": "110"}, "price_per_hour": 0.2}
# fleet: {"name": "large", "count": 12, "resources": {"cpu": "16", "memory": "64Gi", "pods": "110"}, "price_per_hour": 0.8}
# flags: shard --reclaim-after=15s
# step: start
# step: apply agents
# step: apply one
# step: running 1
# step: apply two
# step: until running==2 120
# step: settle 20
# expect: running==2 pending==0 joins==2 cents==100 daemons==2
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: agent-small
  labels: {stage: agents}
spec:
  selector:
    matchLabels: {app: agent-small}
  template:
    metadata:
      labels: {app: agent-small}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: 250m}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: node.kubernetes.io/instance-type
                operator: In
                values: [small]
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: agent-large
  labels: {stage: agents}
spec:
  selector:
    matchLabels: {app: agent-large}
  template:
    metadata:
      labels: {app: agent-large}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '3'}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: node.kubernetes.io/instance-type
                operator: NotIn
                values: [small]
---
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
          requests: {cpu: '12'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: two}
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
          requests: {cpu: '3'}
