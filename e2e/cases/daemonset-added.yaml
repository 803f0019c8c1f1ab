# A DaemonSet without a priority class is added to a cluster whose two nodes are full. The pool replaces drifted nodes.
# Suggested by: aws/karpenter-provider-aws#3374, aws/karpenter-provider-aws#4242, kubernetes/autoscaler#6031
# Right outcome: in the end the DaemonSet runs on every node, and all other pods run too.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m"}
# flags: shard --reclaim-after=15s
# flags: operator --steering=true --replace-after=15s
# step: start
# step: apply pools
# step: wait 5
# step: apply one
# step: running 8
# step: settle 6
# step: apply two
# step: until daemons>=3 120
# step: settle 6
# step: kubectl get pods -l app=agent -o wide
# expect: running==8 pending==0 machines==3 daemons==3 killed==0
apiVersion: bigfleet.lucy.sh/v1alpha1
kind: CapacityPool
metadata:
  name: default
  labels: {stage: pools}
spec:
  accelerators: OnRequest
  limits: {nodes: "100", cpu: "1000"}
  disruption: {drift: true}
  template:
    spec:
      requirements:
      - {key: kubernetes.io/arch, operator: In, values: [amd64]}
      - {key: karpenter.sh/capacity-type, operator: NotIn, values: [spot]}
---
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
          requests: {cpu: '2'}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: agent
  labels: {stage: two}
spec:
  selector:
    matchLabels: {app: agent}
  template:
    metadata:
      labels: {app: agent}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '200m'}
