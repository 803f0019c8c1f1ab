# Five of eight nodes, all the machines that zone-a has, go unready. zone-b has machines, which take 40 s to boot.
# Suggested by: gardener/autoscaler#442, kubernetes/autoscaler#5959
# Right outcome: purchases are limited to the reclaim rate of one machine in 10 s, not to one machine for each boot; all
#   pods run within 150 s.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "a", "count": 5, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "price_per_hour": 0.38}
# fleet: {"name": "b", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "zones": ["zone-b"]}
# flags: provider --configure-latency=40s
# step: start
# step: apply one
# step: running 8
# step: settle 6
# step: outage zone-a
# step: reach running==3
# step: until running==8 150
# expect: running==8 pending==0 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
spec:
  replicas: 8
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
          requests: {cpu: '7'}
      tolerations:
      - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 5}
      - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 5}
