# All three replicas of a service share a node that can be removed. A replica takes 20 s to start. There is no budget.
# Suggested by: kubernetes-sigs/karpenter#1685, aws/karpenter-provider-aws#4849
# Right outcome: the node goes, and at every moment a replica is Ready.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# flags: shard --reclaim-after=15s
# step: start
# step: apply one
# step: running 8
# step: apply two
# step: running 9
# step: track api
# step: kubectl delete deployment first
# step: until machines==1 180
# step: running 4
# expect: running==4 machines==1 joins==2 killed==0 fewest_ready>=1
apiVersion: apps/v1
kind: Deployment
metadata:
  name: first
  labels: {stage: one}
spec:
  replicas: 5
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
  name: api
  labels: {stage: one}
spec:
  replicas: 3
  selector:
    matchLabels: {app: api}
  template:
    metadata:
      labels: {app: api}
      annotations: {kubelet.example/starts-in: 20s}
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
  name: anchor
  labels: {stage: two}
spec:
  replicas: 1
  selector:
    matchLabels: {app: anchor}
  template:
    metadata:
      labels: {app: anchor}
      annotations: {karpenter.sh/do-not-disrupt: 'true'}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
