# A service has one replica. Beside it, a queue's workers go from none to two and back four times. Each phase is three
#   times as long as the scale-down delay.
# Suggested by: aws/karpenter-provider-aws#4422, kubernetes-sigs/karpenter#1014
# Right outcome: the single replica is evicted at most once, and the workers' nodes go at the end.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "small", "price_per_hour": 0.1, "resources": {"cpu": "2", "memory": "8Gi", "pods": "110"}}
# fleet: {"name": "medium", "price_per_hour": 0.2, "resources": {"cpu": "4", "memory": "16Gi", "pods": "110"}}
# fleet: {"name": "large", "price_per_hour": 0.4, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# flags: shard --reclaim-after=15s
# flags: operator --steering=true --replace-after=15s
# step: start
# step: apply pools
# step: wait 5
# step: apply one
# step: running 1
# step: kubectl scale deployment worker --replicas=2
# step: running 3
# step: wait 45
# step: kubectl scale deployment worker --replicas=0
# step: wait 55
# step: kubectl scale deployment worker --replicas=2
# step: running 3
# step: wait 45
# step: kubectl scale deployment worker --replicas=0
# step: wait 55
# step: kubectl scale deployment worker --replicas=2
# step: running 3
# step: wait 45
# step: kubectl scale deployment worker --replicas=0
# step: wait 55
# step: kubectl scale deployment worker --replicas=2
# step: running 3
# step: wait 45
# step: kubectl scale deployment worker --replicas=0
# step: wait 55
# step: until machines==1 60
# expect: running==1 pending==0 machines==1 evictions<=1 killed==0
apiVersion: bigfleet.lucy.sh/v1alpha1
kind: CapacityPool
metadata:
  name: default
  labels: {stage: pools}
spec:
  accelerators: OnRequest
  limits: {nodes: "100", cpu: "1000"}
  template:
    spec:
      requirements:
      - {key: kubernetes.io/arch, operator: In, values: [amd64]}
      - {key: karpenter.sh/capacity-type, operator: NotIn, values: [spot]}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: wiki
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: wiki}
  template:
    metadata:
      labels: {app: wiki}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '500m'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
  labels: {stage: one}
spec:
  replicas: 0
  selector:
    matchLabels: {app: worker}
  template:
    metadata:
      labels: {app: worker}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '3'}
