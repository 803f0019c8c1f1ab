# Two nodes drift under a budget of one, and the first is protected.
# Right outcome: the blocked node uses no budget, so the other is replaced.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# disruption: {drift: true, budgets: [{nodes: 1}]}
# step: start
# step: apply one
# step: running 2
# step: kubectl annotate node NODE karpenter.sh/do-not-disrupt=true
# step: settle 40
# step: restart operator --bootstrap-revision=2
# step: reach deletes==1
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
