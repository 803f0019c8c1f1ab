# Right: machines=4 unmet=0
apiVersion: autoscaling.x-k8s.io/v1beta1
kind: CapacityBuffer
metadata:
  name: web
  annotations:
    bigfleet.lucy.sh/schedule: "45 7 * * 1-5"
    bigfleet.lucy.sh/duration: 10h
    bigfleet.lucy.sh/time-zone: Europe/Paris
spec:
  scalableRef: {apiGroup: apps, kind: Deployment, name: web}
  percentage: 20
  replicas: 5
  limits: {cpu: "64"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  template:
    spec:
      containers:
      - {name: c, resources: {requests: {cpu: 4}}}
