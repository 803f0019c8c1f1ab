# A removable node has two pods that tolerate every taint, so the scheduler may put their replacements back on the
#   cordoned node. They take 5 s to stop.
# Suggested by: kubernetes/autoscaler#1136, kubernetes-sigs/karpenter#655
# Right outcome: the node goes or is left alone; the pods are not evicted over and over, and none is killed.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# flags: shard --reclaim-after=15s
# step: start
# step: apply one
# step: running 8
# step: apply two
# step: running 13
# step: kubectl delete deployment first
# step: wait 120
# expect: running==7 pending==0 evictions<=4 killed==0 cordoned==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: first
  labels: {stage: one}
spec:
  replicas: 6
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
  name: tough
  labels: {stage: one}
spec:
  replicas: 2
  selector:
    matchLabels: {app: tough}
  template:
    metadata:
      labels: {app: tough}
      annotations: {kubelet.example/stops-in: 5s}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
      tolerations:
      - {operator: Exists}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: anchor
  labels: {stage: two}
spec:
  replicas: 5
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
