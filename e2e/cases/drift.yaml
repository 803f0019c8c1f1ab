# Three full nodes, and the operator restarts with a new bootstrap revision.
# Right outcome: each node is replaced once, and the service always has two Ready pods.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# disruption: {drift: true}
# flags: shard --reclaim-after=5s
# step: start
# step: apply one
# step: running 3
# step: settle 40
# step: track web
# step: restart operator --bootstrap-revision=2
# step: reach evictions==3
# step: settle 70
# expect: running==3 pending==0 machines==3 joins==6 evictions==3 killed==0 cordoned==0 fewest_ready>=2
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
spec:
  replicas: 3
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
