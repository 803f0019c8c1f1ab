# An atomic ProvisioningRequest needs 16 machines, and the fleet has 15. A second one needs 15.
# Right outcome: the first fails without a purchase; the second is provisioned, and its pods buy nothing more.
# fleet: {"name": "m", "count": 15, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# flags: operator --provisioning-requests=true
# step: start
# step: apply one
# step: reach failed==1
# step: reach creates==0
# step: apply two
# step: reach provisioned==1
# step: restart operator
# step: wait 120
# step: apply three
# step: running 15
# step: settle 30
# expect: running==15 creates==15 joins==15 provisioned==1 failed==1
apiVersion: v1
kind: PodTemplate
metadata:
  name: worker
  labels: {stage: one}
template:
  spec:
    containers:
    - name: c
      image: app:1
      resources:
        requests: {cpu: '7'}
---
apiVersion: autoscaling.x-k8s.io/v1
kind: ProvisioningRequest
metadata:
  name: sixteen
  labels: {stage: one}
spec:
  provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io
  parameters: {ValidUntilSeconds: '30'}
  podSets:
  - {podTemplateRef: {name: worker}, count: 16}
---
apiVersion: autoscaling.x-k8s.io/v1
kind: ProvisioningRequest
metadata:
  name: fifteen
  labels: {stage: two}
spec:
  provisioningClassName: best-effort-atomic-scale-up.autoscaling.x-k8s.io
  podSets:
  - {podTemplateRef: {name: worker}, count: 15}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: train
  labels: {stage: three}
spec:
  replicas: 15
  selector:
    matchLabels: {app: train}
  template:
    metadata:
      labels: {app: train}
      annotations: {autoscaling.x-k8s.io/consume-provisioning-request: fifteen}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '7'}
