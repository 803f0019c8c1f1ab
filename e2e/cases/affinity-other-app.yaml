# A store fills a machine in zone-b. Four clients, which name no zone, require the zone of the store.
# Suggested by: kubernetes-sigs/karpenter#2809
# Right outcome: a second machine in zone-b; all 5 run.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "zones": ["zone-a", "zone-b"]}
# step: start
# step: apply one
# step: running 1
# step: apply two
# step: settle 90
# expect: running==5 pending==0 machines==2 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: store
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: store}
  template:
    metadata:
      labels: {app: store}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '8'}
      nodeSelector: {topology.kubernetes.io/zone: zone-b}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: client
  labels: {stage: two}
spec:
  replicas: 4
  selector:
    matchLabels: {app: client}
  template:
    metadata:
      labels: {app: client}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: topology.kubernetes.io/zone
            labelSelector:
              matchLabels: {app: store}
