# A pod asks for a device through a ResourceClaim; no machine of the fleet has one.
# Suggested by: aws/karpenter-provider-aws#9519
# Right outcome: nothing is bought and a Warning on the pod says why.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: settle 90
# expect: pending==1 untold==0 machines==0
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata:
  name: accel
  labels: {stage: one}
spec: {}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaimTemplate
metadata:
  name: accel
  labels: {stage: one}
spec:
  spec:
    devices:
      requests:
      - name: d
        exactly: {deviceClassName: accel}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: train
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: train}
  template:
    metadata:
      labels: {app: train}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
      resourceClaims:
      - {name: d, resourceClaimTemplateName: accel}
