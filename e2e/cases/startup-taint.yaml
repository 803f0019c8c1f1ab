# Machines register with a taint that their network agent takes off after about 40 s.
# Suggested by: aws/karpenter-provider-aws#6355
# Right outcome: one machine is bought and waited for; the class is not written off.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "node_taints": [{"key": "net.example.com/starting", "value": "true", "effect": "NoSchedule"}]}
# step: start
# step: apply one
# step: settle 40
# step: kubectl taint nodes --all net.example.com/starting-
# step: settle 70
# expect: running==4 pending==0 machines==1 joins==1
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
