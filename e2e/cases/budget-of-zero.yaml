# A node is annotated for replacement while a budget of zero applies.
# Right outcome: nothing is bought or evicted.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# disruption: {budgets: [{nodes: 0, reasons: [requested], schedule: "* * * * *", duration: 1h, timeZone: Asia/Tokyo}]}
# step: start
# step: apply one
# step: running 2
# step: kubectl annotate node NODE bigfleet.lucy.sh/replace=true
# step: wait 120
# expect: running==2 machines==2 joins==2 evictions==0 cordoned==0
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
