# A tainted pool keeps one node without pods, so that a notebook starts at once. A large notebook runs for a minute, and
#   ends.
# Suggested by: aws/karpenter-provider-aws#1874, aws/karpenter-provider-aws#2050
# Right outcome: the pool starts with one small node, and ends with one small node.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "small", "price_per_hour": 0.1, "resources": {"cpu": "2", "memory": "8Gi", "pods": "110"}}
# fleet: {"name": "large", "price_per_hour": 1.6, "resources": {"cpu": "32", "memory": "128Gi", "pods": "110"}}
# flags: shard --reclaim-after=15s
# flags: operator --steering=true --replace-after=15s
# step: start
# step: apply pools
# step: reach machines==1
# step: settle 6
# step: check cents==10
# step: apply one
# step: running 1
# step: wait 60
# step: kubectl delete deployment notebook
# step: wait 20
# step: until cents==10 150
# step: settle 6
# expect: machines==1 cents==10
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
apiVersion: bigfleet.lucy.sh/v1alpha1
kind: CapacityPool
metadata:
  name: notebooks
  labels: {stage: pools}
spec:
  minNodes: 1
  template:
    spec:
      taints: [{key: notebooks, effect: NoSchedule}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: notebook
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: notebook}
  template:
    metadata:
      labels: {app: notebook}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '24'}
      nodeSelector: {bigfleet.lucy.sh/pool: notebooks}
      tolerations: [{key: notebooks, operator: Exists}]
