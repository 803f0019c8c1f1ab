# An underused node is removed. Its log shipper, a DaemonSet's pod, needs 10 s to flush, and has cluster-autoscaler's
#   annotation that asks for an eviction. The kubelet has no shutdownGracePeriod, which is its default.
# Suggested by: kubernetes/autoscaler#6580, kubernetes/autoscaler#4029
# Right outcome: the shipper is stopped after the node's other pod, and has ended before the node goes.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# flags: shard --reclaim-after=15s
# step: start
# step: apply agents
# step: apply one
# step: running 2
# step: apply two
# step: running 3
# step: reach daemons==2
# step: kubectl delete deployment batch
# step: reach cordoned==1
# step: wait 6
# step: check daemons==2
# step: until machines==1 120
# step: wait 4
# expect: running==2 pending==0 machines==1 killed==0 daemons_killed==0
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: logs
  labels: {stage: agents}
spec:
  selector:
    matchLabels: {app: logs}
  template:
    metadata:
      labels: {app: logs}
      annotations: {kubelet.example/stops-in: 10s, cluster-autoscaler.kubernetes.io/enable-ds-eviction: 'true'}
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
          requests: {cpu: '5'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
      annotations: {kubelet.example/stops-in: 20s}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '2'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: db
  labels: {stage: two}
spec:
  replicas: 1
  selector:
    matchLabels: {app: db}
  template:
    metadata:
      labels: {app: db}
      annotations: {karpenter.sh/do-not-disrupt: 'true'}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '4'}
