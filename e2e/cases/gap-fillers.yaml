# Eight pods of priority -100 are meant to use spare room only, and are annotated bigfleet.lucy.sh/ignore. Four fit
#   beside the two replicas of a service. The service then goes down to one replica.
# Suggested by: kubernetes-sigs/karpenter#1396
# Right outcome: no node is bought for those pods, and the node that has nothing else goes.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m"}
# flags: shard --reclaim-after=15s
# flags: operator --steering=true --replace-after=15s
# step: start
# step: apply pools
# step: wait 5
# step: apply one
# step: running 2
# step: apply two
# step: wait 40
# step: check machines==2 running==6
# step: kubectl scale deployment web --replicas=1
# step: until machines==1 150
# step: settle 10
# expect: machines==1 joins==2 running==3 killed==0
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
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: spare
  labels: {stage: one}
value: -100
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
spec:
  replicas: 2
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
          requests: {cpu: '6'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: filler
  labels: {stage: two}
spec:
  replicas: 8
  selector:
    matchLabels: {app: filler}
  template:
    metadata:
      labels: {app: filler}
      annotations: {bigfleet.lucy.sh/ignore: 'true'}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
      priorityClassName: spare
