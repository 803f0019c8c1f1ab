# A database whose bound disk is in zone-b; the pod itself names no zone.
# Suggested by: aws/karpenter-provider-aws#2971
# Right outcome: one machine, in zone-b.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "zones": ["zone-a", "zone-b"]}
# step: start
# step: apply one
# step: settle 90
# expect: running==1 pending==0 machines==1 evictions==0
apiVersion: v1
kind: PersistentVolume
metadata:
  name: disk
  labels: {stage: one}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: ''
  capacity: {storage: 1Gi}
  csi: {driver: disk.example, volumeHandle: d1}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions:
        - key: topology.kubernetes.io/zone
          operator: In
          values: [zone-b]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data
  labels: {stage: one}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: ''
  volumeName: disk
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db
  labels: {stage: one}
spec:
  replicas: 1
  selector:
    matchLabels: {app: db}
  template:
    metadata:
      labels: {app: db}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
      volumes:
      - name: d
        persistentVolumeClaim: {claimName: data}
