# The node of a single replica is replaced. The pod opts in to a rollout, and its budget allows no eviction.
# Right outcome: the new pod is Ready before the old one stops.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# flags: shard --reclaim-after=5s
# step: start
# step: apply one
# step: running 1
# step: wait 10
# step: track api
# step: kubectl annotate node NODE bigfleet.lucy.sh/replace=true
# step: reach machines==2
# step: reach machines==1
# step: settle 5
# expect: running==1 pending==0 machines==1 joins==2 evictions==0 killed==0 fewest_ready==1
apiVersion: apps/v1
kind: Deployment
metadata:
  name: api
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: api}
  template:
    metadata:
      labels: {app: api}
      annotations:
        bigfleet.lucy.sh/move-by: "rollout"
        kubelet.example/starts-in: "5s"
    spec:
      terminationGracePeriodSeconds: 2
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '6'}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: api
  labels: {stage: one}
spec:
  minAvailable: 1
  selector:
    matchLabels: {app: api}
