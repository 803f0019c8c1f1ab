# The provider declares 8 CPUs, but the Nodes have 6, and a label for their zone that it does not know.
# Right outcome: the pods that the first machines cannot hold get another one, and each Node runs the DaemonSet.
# fleet: {"zones": ["zone-a", "zone-b"], "node_resources": {"cpu": "6"}, "zone_label": "disk.example/zone"}
# step: start
# step: apply one
# step: running 4
# step: track web
# step: settle 30
# expect: running==4 pending==0 machines==4 hosts==4 zones<=2 daemons==4 daemons_killed==0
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
          requests: {cpu: '4'}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: disks
  labels: {stage: one}
spec:
  selector:
    matchLabels: {app: disks}
  template:
    metadata:
      labels: {app: disks}
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - {key: disk.example/zone, operator: In, values: [zone-a, zone-b]}
      containers:
      - name: c
        image: app:1
