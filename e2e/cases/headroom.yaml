# A CapacityBuffer keeps room for four pods, and then four pods come.
# Right outcome: the empty nodes stay, also across a restart; the room is refilled, and released with the buffer.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# flags: operator --capacity-buffers=true
# step: start
# step: apply one
# step: reach machines==2
# step: settle 30
# step: restart operator
# step: wait 120
# step: apply two
# step: running 4
# step: reach machines==4
# step: settle 90
# step: kubectl delete capacitybuffer spare
# step: settle 120
# expect: running==4 machines==2 joins==4 evictions==0
apiVersion: v1
kind: PodTemplate
metadata:
  name: web
  labels: {stage: one}
template:
  spec:
    containers:
    - name: c
      image: app:1
      resources:
        requests: {cpu: '4'}
---
apiVersion: autoscaling.x-k8s.io/v1beta1
kind: CapacityBuffer
metadata:
  name: spare
  labels: {stage: one}
spec:
  podTemplateRef: {name: web}
  replicas: 4
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: two}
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
