# Six small databases with one disk each. A node attaches two disks.
# Suggested by: kubernetes/autoscaler#4316, kubernetes/kubernetes#106894
# Right outcome: three machines; after that nothing is evicted, because no node can take another disk.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "attach_limit": 2}
# step: start
# step: apply disks
# step: apply one
# step: reach running>=4
# step: until running==6 100
# step: wait 100
# expect: running==6 pending==0 machines==3 joins==3 evictions==0
apiVersion: v1
kind: PersistentVolume
metadata:
  name: data-db-0
  labels: {stage: disks}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {namespace: default, name: data-db-0}
  csi: {driver: disk.example, volumeHandle: data-db-0}
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: data-db-1
  labels: {stage: disks}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {namespace: default, name: data-db-1}
  csi: {driver: disk.example, volumeHandle: data-db-1}
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: data-db-2
  labels: {stage: disks}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {namespace: default, name: data-db-2}
  csi: {driver: disk.example, volumeHandle: data-db-2}
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: data-db-3
  labels: {stage: disks}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {namespace: default, name: data-db-3}
  csi: {driver: disk.example, volumeHandle: data-db-3}
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: data-db-4
  labels: {stage: disks}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {namespace: default, name: data-db-4}
  csi: {driver: disk.example, volumeHandle: data-db-4}
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: data-db-5
  labels: {stage: disks}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {namespace: default, name: data-db-5}
  csi: {driver: disk.example, volumeHandle: data-db-5}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db
  labels: {stage: one}
spec:
  replicas: 6
  podManagementPolicy: Parallel
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      storageClassName: ''
      resources:
        requests: {storage: 1Gi}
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
          requests: {cpu: 500m}
