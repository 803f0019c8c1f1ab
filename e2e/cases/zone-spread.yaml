# The cluster has a node in each of three zones, two of them full of batch pods. Six small replicas then ask for a hard
#   spread over zones.
# Suggested by: kubernetes-sigs/karpenter#666
# Right outcome: all run; room is added in the full zones.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "zones": ["zone-a", "zone-b", "zone-c"]}
# step: start
# step: apply one
# step: running 17
# step: apply two
# step: settle 90
# expect: running==23 pending==0 machines<=5 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: batch-b
  labels: {stage: one}
spec:
  replicas: 8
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
          requests: {cpu: '1'}
      nodeSelector: {topology.kubernetes.io/zone: zone-b}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: batch-c
  labels: {stage: one}
spec:
  replicas: 8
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
          requests: {cpu: '1'}
      nodeSelector: {topology.kubernetes.io/zone: zone-c}
---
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
          requests: {cpu: '1'}
      nodeSelector: {topology.kubernetes.io/zone: zone-a}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: two}
spec:
  replicas: 6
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
          requests: {cpu: 500m}
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
        labelSelector:
          matchLabels: {app: web}
