# The operator is first run with --node-taints, which the pods do not tolerate. After the unused node has gone, the
#   administrator restarts it without that taint.
# Suggested by: kubernetes/autoscaler#6452
# Right outcome: the pods get a machine.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# flags: shard --reclaim-after=15s
# flags: operator --startup-taint-timeout=10s --node-taints=dedicated=batch:NoSchedule
# step: start
# step: apply one
# step: reach machines==1
# step: reach machines==0
# step: restart operator --startup-taint-timeout=10s
# step: until running==4 75
# expect: running==4 pending==0 machines==1
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
spec:
  replicas: 4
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
          requests: {cpu: '1'}
