# Eight replicas that must share a zone run, then grow to 24. zone-a has 2 machines in all, zone-b has 12.
# Suggested by: aws/karpenter-provider-aws#1975, aws/karpenter-provider-aws#3109
# Right outcome: growing stops no running replica. Begun in zone-b, all 24 run; begun in zone-a, 16 run and the other 8
#   are told why not.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "a", "count": 2, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# fleet: {"name": "b", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "zones": ["zone-b"]}
# step: start
# step: apply one
# step: running 8
# step: kubectl scale deployment ring --replicas=24
# step: settle 90
# expect: running>=16 untold==0 machines<=3 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ring
  labels: {stage: one}
spec:
  replicas: 8
  selector:
    matchLabels: {app: ring}
  template:
    metadata:
      labels: {app: ring}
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
              matchLabels: {app: ring}
