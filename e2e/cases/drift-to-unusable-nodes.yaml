# New nodes get a taint that no pod tolerates, and the budget would allow replacing all nodes at once.
# Right outcome: the rollout stops after at most two machines, and no pod is evicted.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# disruption: {drift: true, budgets: [{nodes: 100%}]}
# step: start
# step: apply one
# step: running 4
# step: settle 40
# step: restart operator --node-taints=typo=yes:NoSchedule
# step: wait 280
# expect: running==4 pending==0 machines==4 joins<=6 evictions==0 killed==0 cordoned==0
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
      terminationGracePeriodSeconds: 2
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '6'}
