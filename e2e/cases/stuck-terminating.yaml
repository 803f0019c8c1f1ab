# The only pod of a node is deleted with 5 s of grace, but its container cannot be stopped, so it stays Running and
#   Terminating.
# Suggested by: kubernetes/autoscaler#5882, kubernetes/autoscaler#3407
# Right outcome: once the grace period is long over, the node counts as empty and goes.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# flags: shard --reclaim-after=15s --reclaim-grace=20s
# flags: operator --drain-stall-timeout=40s
# step: start
# step: apply one
# step: running 1
# step: apply two
# step: running 2
# step: kubectl delete deployment hung
# step: until machines==1 170
# expect: running==1 machines==1 cordoned==0 killed==0 grace_cut==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: hung
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: hung}
  template:
    metadata:
      labels: {app: hung}
      annotations: {kubelet.example/stops-in: 1h}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '8'}
      terminationGracePeriodSeconds: 5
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
