# Four pods prefer, with weight 100, machines labelled pool=fast. These are available and cost a tenth more.
# Suggested by: argoproj/argo-workflows#13924
# Right outcome: a machine of that pool is bought.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "labels": {"pool": "general"}}
# fleet: {"name": "fast", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "price_per_hour": 0.44, "labels": {"pool": "fast"}}
# flags: shard --reclaim-after=15s
# flags: operator --replace-after=15s
# step: start
# step: apply one
# step: until running==4 120
# step: wait 60
# expect: running==4 pending==0 machines==1 cents==44
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
  labels: {stage: one}
spec:
  replicas: 4
  selector:
    matchLabels: {app: worker}
  template:
    metadata:
      labels: {app: worker}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '2'}
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            preference:
              matchExpressions:
              - key: pool
                operator: In
                values: [fast]
