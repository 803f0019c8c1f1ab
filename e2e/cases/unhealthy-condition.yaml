# A Ready node has a condition that the disruption file lists.
# Right outcome: that node alone is replaced, and its host is deleted without an idle hold.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# disruption: {unhealthy: [{condition: KernelDeadlock, after: 5s}]}
# step: start
# step: apply one
# step: running 2
# step: kubectl patch node NODE --subresource=status -p '{"status":{"conditions":[{"type":"Ready","status":"True"},{"type":"KernelDeadlock","status":"True","lastTransitionTime":"2025-01-01T00:00:00Z"}]}}'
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
    spec:
      terminationGracePeriodSeconds: 2
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '6'}
