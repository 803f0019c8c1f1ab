# A node is left with two pods that crash for ever. Their budget has unhealthyPodEvictionPolicy AlwaysAllow, so the API
#   server would evict them.
# Suggested by: gardener/machine-controller-manager#684, kubernetes/kubernetes#72320
# Right outcome: the pods move and the node goes.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# flags: shard --reclaim-after=15s
# step: start
# step: apply one
# step: running 8
# step: apply two
# step: running 9
# step: kubectl delete deployment first
# step: until machines==1 150
# step: kubectl get pods,poddisruptionbudgets
# expect: running==3 pending==0 machines==1 killed==0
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
  name: broken
  labels: {stage: one}
spec:
  replicas: 2
  selector:
    matchLabels: {app: broken}
  template:
    metadata:
      labels: {app: broken}
      annotations: {kubelet.example/crashes: 'yes'}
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
  name: broken
  labels: {stage: one}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: broken}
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
