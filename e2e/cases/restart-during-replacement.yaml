# The operator and the shard are killed while a replacement joins, and the operator again after the eviction.
# Right outcome: one machine is bought, and no cordon stays.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 2
# step: kubectl annotate node NODE bigfleet.lucy.sh/replace=true
# step: reach joins==3
# step: restart operator
# step: restart shard
# step: reach evictions==1
# step: restart operator
# step: reach machines==2
# step: settle 70
# expect: running==2 pending==0 machines==2 joins==3 evictions==1 killed==0 cordoned==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
spec:
  replicas: 2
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
