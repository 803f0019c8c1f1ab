# Three 1-CPU replicas that must not share a host.
# Suggested by: kubernetes/autoscaler#33
# Right outcome: 3 pods on 3 machines.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: settle 90
# expect: running==3 pending==0 machines==3 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: quorum
  labels: {stage: one}
spec:
  replicas: 3
  selector:
    matchLabels: {app: quorum}
  template:
    metadata:
      labels: {app: quorum}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {app: quorum}
