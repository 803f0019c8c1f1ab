# A node reaches its greatest age.
# Right outcome: it is replaced.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# disruption: {expireAfter: 100s}
# flags: shard --reclaim-after=5s
# step: start
# step: apply one
# step: running 1
# step: reach evictions==1
# step: reach machines==1
# step: reach running==1
# expect: running==1 pending==0 machines==1 joins==2 evictions==1 killed==0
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
    spec:
      terminationGracePeriodSeconds: 2
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '6'}
