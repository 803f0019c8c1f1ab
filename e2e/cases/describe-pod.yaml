# One pod fits a machine, and one asks for 500 CPUs. Then both are deleted.
# Right outcome: `kubectl describe pod` says which machine is coming, or why none is. The machine's Node goes afterwards.
# fleet: {}
# step: start
# step: apply one
# step: running 1
# step: told fits Normal MACHINE
# step: told typo Warning cpu 500
# step: mark
# step: check old==1 machines==1
# step: kubectl delete deployment -l stage=one
# step: reach old==0
# expect: running==0 pending==0 machines==0 joins==1
apiVersion: apps/v1
kind: Deployment
metadata:
  name: fits
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: fits}
  template:
    metadata:
      labels: {app: fits}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: typo
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: typo}
  template:
    metadata:
      labels: {app: typo}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '500'}
