# The provider announces that it will take back a spot host. Its pod is protected, and the budget is zero.
# Right outcome: the pod moves all the same, and the host is deleted.
# fleet: {"name": "m", "count": 12, "capacity_type": "spot", "interruption_probability": 0.05, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# disruption: {budgets: [{nodes: 0}]}
# step: start
# step: apply one
# step: running 2
# step: wait 20
# step: interrupt
# step: reach deletes==1
# step: settle 40
# expect: running==2 pending==0 machines==2 joins==3 deletes==1 evictions==1 killed==0 cordoned==0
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
      annotations: {karpenter.sh/do-not-disrupt: 'true'}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '6'}
