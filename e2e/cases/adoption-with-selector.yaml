# As adoption, with the old nodes declared unmanaged; then the Deployment outgrows them.
# Suggested by: aws/karpenter-provider-aws#1950
# Right outcome: nothing is bought at first, then one machine.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# flags: pod-controller --unmanaged-node-selector=pool=old
# step: apply one
# step: running 20
# step: start
# step: settle 30
# step: kubectl scale deployment web --replicas=30
# step: settle 90
# expect: running==30 pending==0 machines==1 evictions==0 joins==1
apiVersion: v1
kind: Node
metadata:
  name: old-0
  labels: {stage: one, pool: old, kubernetes.io/hostname: old-0}
  annotations: {kwok.x-k8s.io/node: fake}
status:
  allocatable: {cpu: '8', memory: 32Gi, pods: '110'}
  capacity: {cpu: '8', memory: 32Gi, pods: '110'}
---
apiVersion: v1
kind: Node
metadata:
  name: old-1
  labels: {stage: one, pool: old, kubernetes.io/hostname: old-1}
  annotations: {kwok.x-k8s.io/node: fake}
status:
  allocatable: {cpu: '8', memory: 32Gi, pods: '110'}
  capacity: {cpu: '8', memory: 32Gi, pods: '110'}
---
apiVersion: v1
kind: Node
metadata:
  name: old-2
  labels: {stage: one, pool: old, kubernetes.io/hostname: old-2}
  annotations: {kwok.x-k8s.io/node: fake}
status:
  allocatable: {cpu: '8', memory: 32Gi, pods: '110'}
  capacity: {cpu: '8', memory: 32Gi, pods: '110'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
spec:
  replicas: 20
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
          requests: {cpu: '1'}
