# Three pods claim one GPU of the more expensive model, and then one requests any GPU as an extended resource.
# Right outcome: one machine of the cheaper model is tried; all four pods end on two machines, and none is evicted.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# fleet: {"name": "a100", "count": 4, "price_per_hour": 3, "resources": {"cpu": "8", "memory": "32Gi", "example.com/gpu": "2"}, "gpu_model": "a100"}
# fleet: {"name": "h100", "count": 4, "price_per_hour": 5, "resources": {"cpu": "8", "memory": "32Gi", "example.com/gpu": "2"}, "gpu_model": "h100"}
# step: start
# step: apply one
# step: running 3
# step: reach machines==2
# step: apply two
# step: running 4
# step: settle 120
# expect: running==4 cents==1000 joins==3 evictions==0
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata:
  name: gpu
  labels: {stage: one}
spec:
  extendedResourceName: example.com/gpu
  selectors:
  - cel: {expression: "device.driver == 'gpu.example'"}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaimTemplate
metadata:
  name: h100
  labels: {stage: one}
spec:
  spec:
    devices:
      requests:
      - name: gpu
        exactly:
          deviceClassName: gpu
          selectors:
          - cel: {expression: "device.attributes['gpu.example'].model == 'h100'"}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: train
  labels: {stage: one}
spec:
  replicas: 3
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
      - {name: gpu, resourceClaimTemplateName: h100}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: plain
  labels: {stage: two}
spec:
  replicas: 1
  selector:
    matchLabels: {app: plain}
  template:
    metadata:
      labels: {app: plain}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          limits: {cpu: '1', example.com/gpu: '1'}
