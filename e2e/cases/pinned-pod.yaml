# A bare pod with BigFleet's highest penalties lands in the free room of an existing machine. Its neighbours end.
# Suggested by: kubernetes-sigs/karpenter#701
# Right outcome: it stays, and no second machine is bought.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 4
# step: apply two
# step: running 5
# step: settle 20
# step: kubectl delete deployment first
# step: wait 150
# step: settle 40
# expect: running==1 pending==0 machines==1 evictions==0 joins==1
apiVersion: apps/v1
kind: Deployment
metadata:
  name: first
  labels: {stage: one}
spec:
  replicas: 4
  selector:
    matchLabels: {app: first}
  template:
    metadata:
      labels: {app: first}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
---
apiVersion: v1
kind: Pod
metadata:
  name: precious
  labels: {stage: two}
  annotations: {bigfleet.lucy.sh/interruption-penalty: '10000000', bigfleet.lucy.sh/reclamation-penalty: '10000000'}
spec:
  containers:
  - name: c
    image: app:1
    resources:
      requests: {cpu: '1'}
  restartPolicy: Never
