# Three pools: one with a high weight and a limit of one node, a general one, and a team's with a taint.
# Right outcome: the web pods fill the first pool and then use the second; only the team's pod gets a tainted machine.
#   Deleting every pool evicts nothing.
# fleet: {"name": "m6i.2xlarge"}
# fleet: {"name": "m7i.2xlarge", "price_per_hour": 0.44}
# fleet: {"name": "t4g.2xlarge", "price_per_hour": 0.2}
# step: start
# step: apply pools
# step: wait 5
# step: apply pods
# step: until running==5 120
# step: kubectl delete capacitypool new general data
# step: wait 20
# expect: running==5 joins==3 cents==124 evictions==0
apiVersion: bigfleet.lucy.sh/v1alpha1
kind: CapacityPool
metadata:
  name: new
  labels: {stage: pools}
spec:
  weight: 10
  limits: {nodes: "1"}
  template:
    spec:
      requirements:
      - {key: karpenter.k8s.aws/instance-generation, operator: Gt, values: ["6"]}
---
apiVersion: bigfleet.lucy.sh/v1alpha1
kind: CapacityPool
metadata:
  name: general
  labels: {stage: pools}
spec:
  template:
    spec:
      requirements:
      - {key: kubernetes.io/arch, operator: In, values: [amd64]}
---
apiVersion: bigfleet.lucy.sh/v1alpha1
kind: CapacityPool
metadata:
  name: data
  labels: {stage: pools}
spec:
  weight: 50
  template:
    metadata:
      labels: {team: data}
    spec:
      requirements:
      - {key: bigfleet.lucy.sh/instance-burstable, operator: In, values: ["false"]}
      taints: [{key: team, value: data, effect: NoSchedule}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: pods}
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
          requests: {cpu: '3'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: spark
  labels: {stage: pods}
spec:
  replicas: 1
  selector:
    matchLabels: {app: spark}
  template:
    metadata:
      labels: {app: spark}
    spec:
      nodeSelector: {karpenter.sh/nodepool: data}
      tolerations: [{key: team, operator: Exists}]
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '3'}
