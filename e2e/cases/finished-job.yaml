# A Job's two pods fill a machine each, and end. They remain as objects. Another pod runs until it is deleted.
# Right outcome: only the pod that runs has demand, and nothing remains of it afterwards.
# fleet: {}
# step: start
# step: apply one
# step: running 1
# step: apply two
# step: reach joins>=2
# step: reach pending==0
# step: reach machines==1
# step: check running==1 requests<=1
# step: kubectl delete deployment long
# step: reach machines==0
# step: reach upcoming==0
# expect: running==0 pending==0 requests==0 killed==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: long
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: long}
  template:
    metadata:
      labels: {app: long}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: short
  labels: {stage: two}
spec:
  completions: 2
  parallelism: 2
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: c
        image: app:1
        command: [sleep, '1']
        resources:
          requests: {cpu: '8'}
