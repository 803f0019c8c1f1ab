# Three replicas prefer separate hosts and zones, as many charts do by default. They run in three zones beside batch
#   pods. The batch ends.
# Suggested by: aws/karpenter-provider-aws#5120
# Right outcome: scale-down does not put all three on one node.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "zones": ["zone-a", "zone-b", "zone-c"]}
# flags: shard --reclaim-after=15s
# step: start
# step: apply one
# step: running 3
# step: apply two
# step: running 6
# step: track web
# step: reach zones==3
# step: kubectl delete deployment -l stage=one
# step: until hosts==1 150
# step: settle 20
# expect: running==3 pending==0 hosts>=2
apiVersion: apps/v1
kind: Deployment
metadata:
  name: batch-a
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: batch-a}
  template:
    metadata:
      labels: {app: batch-a}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '6'}
      nodeSelector: {topology.kubernetes.io/zone: zone-a}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: batch-b
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: batch-b}
  template:
    metadata:
      labels: {app: batch-b}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '6'}
      nodeSelector: {topology.kubernetes.io/zone: zone-b}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: batch-c
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: batch-c}
  template:
    metadata:
      labels: {app: batch-c}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '6'}
      nodeSelector: {topology.kubernetes.io/zone: zone-c}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: two}
spec:
  replicas: 3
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
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: web}
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels: {app: web}
