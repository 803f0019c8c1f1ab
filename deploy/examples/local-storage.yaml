# A default StorageClass with two volumes on one node's own disk, for a cluster that has none. See docs/first-node.md.
# Replace NODE with that node's name, and make the two directories on it.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: bigfleet-local
  annotations: {storageclass.kubernetes.io/is-default-class: "true"}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: bigfleet-local-1
spec:
  storageClassName: bigfleet-local
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  # Unlike a hostPath volume, a local one is made writable for the pod's fsGroup.
  local: {path: /var/lib/bigfleet-volumes/1}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [NODE]}]
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: bigfleet-local-2
spec:
  storageClassName: bigfleet-local
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /var/lib/bigfleet-volumes/2}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [NODE]}]
