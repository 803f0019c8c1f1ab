# Three replicas that must not share a host run beside batch pods on 3 machines. The batch ends.
# Suggested by: kubernetes/autoscaler#4125, kubernetes/autoscaler#33
# Right outcome: nothing is evicted: the replicas have nowhere else to go.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 3
# step: apply two
# step: running 6
# step: kubectl delete deployment batch
# step: wait 150
# step: settle 40
# expect: running==3 pending==0 machines==3 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: batch
  labels: {stage: one}
spec:
  replicas: 3
  selector:
    matchLabels: {app: batch}
  template:
    metadata:
      labels: {app: batch}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '7'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: quorum
  labels: {stage: two}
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
