# Six api pods and five cache pods fill one machine of the type m, but only if the scheduler follows the plan.
# Right outcome: four of those at $1.72 an hour, and no other purchase.
# fleet: {"name": "m", "price_per_hour": 0.43, "resources": {"cpu": "7910m", "memory": "29Gi", "pods": "110"}}
# fleet: {"name": "c", "price_per_hour": 0.36, "resources": {"cpu": "7910m", "memory": "13Gi", "pods": "110"}}
# fleet: {"name": "r", "price_per_hour": 0.28, "resources": {"cpu": "3910m", "memory": "29Gi", "pods": "110"}}
# flags: operator --steering=true
# step: apply one
# step: wait 30
# step: start
# step: running 44
# step: apply two
# step: running 45
# expect: running==45 cents==172 creates==4 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: api
  labels: {stage: one}
spec:
  replicas: 24
  selector:
    matchLabels: {app: api}
  template:
    metadata:
      labels: {app: api}
    spec:
      containers:
      - name: c
        image: example
        resources:
          requests: {cpu: '1', memory: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cache
  labels: {stage: one}
spec:
  replicas: 20
  selector:
    matchLabels: {app: cache}
  template:
    metadata:
      labels: {app: cache}
    spec:
      containers:
      - name: c
        image: example
        resources:
          requests: {cpu: 250m, memory: 4Gi}
---
# It tolerates no steering taint, so it runs only once a node is open.
apiVersion: v1
kind: Pod
metadata:
  name: later
  labels: {stage: two}
spec:
  containers:
  - name: c
    image: example
    resources:
      requests: {cpu: 100m}
