# A quota that requires memory requests is added to a namespace whose running pods have none, so no pod can be
#   recreated. Then the node of five replicas becomes removable.
# Suggested by: SREGym/SREGym#880
# Right outcome: the scale-down stops when the first evicted pod is not replaced; four replicas keep running.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# flags: shard --reclaim-after=15s
# step: start
# step: apply one
# step: running 8
# step: apply two
# step: running 9
# step: apply quota
# step: wait 4
# step: track api
# step: kubectl delete deployment first
# step: until machines==1 80
# step: settle 6
# expect: running>=5 killed==0 fewest_ready>=4
apiVersion: apps/v1
kind: Deployment
metadata:
  name: first
  labels: {stage: one}
spec:
  replicas: 3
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
  replicas: 5
  selector:
    matchLabels: {app: api}
  template:
    metadata:
      labels: {app: api}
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
---
apiVersion: v1
kind: ResourceQuota
metadata:
  name: team
  labels: {stage: quota}
spec:
  hard: {requests.memory: 64Gi}
