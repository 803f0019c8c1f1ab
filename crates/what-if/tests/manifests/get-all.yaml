# Right: machines=1 unmet=0
# `kubectl get all -o yaml`, shortened: the Deployment, its ReplicaSet and its Pods are the same two pods of 4 CPUs.
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: Pod
  metadata:
    name: web-6dd6-a
    labels: {app: web}
    ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-6dd6, uid: rs-1, controller: true}]
  spec: {containers: [{name: c, image: 'app:1', resources: {requests: {cpu: '4'}}}]}
  status: {phase: Running}
- apiVersion: v1
  kind: Pod
  metadata:
    name: web-6dd6-b
    labels: {app: web}
    ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-6dd6, uid: rs-1, controller: true}]
  spec: {containers: [{name: c, image: 'app:1', resources: {requests: {cpu: '4'}}}]}
  status: {phase: Running}
- apiVersion: apps/v1
  kind: Deployment
  metadata:
    name: web
    uid: d-1
  spec:
    replicas: 2
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {containers: [{name: c, image: 'app:1', resources: {requests: {cpu: '4'}}}]}
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata:
    name: web-6dd6
    uid: rs-1
    ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: web, uid: d-1, controller: true}]
  spec:
    replicas: 2
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {containers: [{name: c, image: 'app:1', resources: {requests: {cpu: '4'}}}]}
