# As from `kubectl get nodes,pods -A -o yaml`, without the fields that the report does not read.
apiVersion: v1
items:
- apiVersion: v1
  kind: Node
  metadata:
    name: control-1
    labels: {node.kubernetes.io/instance-type: m6i.large, topology.kubernetes.io/zone: eu-west-1a, node-role.kubernetes.io/control-plane: ''}
  status: {allocatable: {cpu: 1930m, memory: 7Gi, pods: "29"}}
- apiVersion: v1
  kind: Node
  metadata:
    name: node-1
    labels: {node.kubernetes.io/instance-type: m6i.2xlarge, topology.kubernetes.io/zone: eu-west-1b, eks.amazonaws.com/capacityType: ON_DEMAND}
  status: {allocatable: {cpu: 7910m, memory: 29Gi, pods: "58"}}
- apiVersion: v1
  kind: Node
  metadata:
    name: node-2
    labels: {node.kubernetes.io/instance-type: m6i.2xlarge, topology.kubernetes.io/zone: eu-west-1a, eks.amazonaws.com/capacityType: ON_DEMAND}
  status: {allocatable: {cpu: 7910m, memory: 29Gi, pods: "58"}}
- apiVersion: v1
  kind: Node
  metadata:
    name: node-3
    labels: {node.kubernetes.io/instance-type: m6i.2xlarge, topology.kubernetes.io/zone: eu-west-1b, eks.amazonaws.com/capacityType: ON_DEMAND}
  status: {allocatable: {cpu: 7910m, memory: 29Gi, pods: "58"}}
- apiVersion: v1
  kind: Node
  metadata:
    name: node-4
    labels: {node.kubernetes.io/instance-type: m6i.2xlarge, topology.kubernetes.io/zone: eu-west-1a, eks.amazonaws.com/capacityType: ON_DEMAND}
  status: {allocatable: {cpu: 7910m, memory: 29Gi, pods: "58"}}
- apiVersion: v1
  kind: Node
  metadata:
    name: node-5
    labels: {node.kubernetes.io/instance-type: m6i.2xlarge, topology.kubernetes.io/zone: eu-west-1a, eks.amazonaws.com/capacityType: SPOT}
  status: {allocatable: {cpu: 7910m, memory: 29Gi, pods: "58"}}
- apiVersion: v1
  kind: Pod
  metadata: {name: kube-proxy-node-1, namespace: kube-system, ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: kube-proxy, uid: kube-proxy, controller: true}]}
  spec: {nodeName: node-1, containers: [{name: kube-proxy, resources: {requests: {cpu: 100m, memory: 128Mi}}}]}
  status: {phase: Running}
- apiVersion: v1
  kind: Pod
  metadata: {name: kube-proxy-node-2, namespace: kube-system, ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: kube-proxy, uid: kube-proxy, controller: true}]}
  spec: {nodeName: node-2, containers: [{name: kube-proxy, resources: {requests: {cpu: 100m, memory: 128Mi}}}]}
  status: {phase: Running}
- apiVersion: v1
  kind: Pod
  metadata: {name: kube-proxy-node-3, namespace: kube-system, ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: kube-proxy, uid: kube-proxy, controller: true}]}
  spec: {nodeName: node-3, containers: [{name: kube-proxy, resources: {requests: {cpu: 100m, memory: 128Mi}}}]}
  status: {phase: Running}
- apiVersion: v1
  kind: Pod
  metadata: {name: kube-proxy-node-4, namespace: kube-system, ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: kube-proxy, uid: kube-proxy, controller: true}]}
  spec: {nodeName: node-4, containers: [{name: kube-proxy, resources: {requests: {cpu: 100m, memory: 128Mi}}}]}
  status: {phase: Running}
- apiVersion: v1
  kind: Pod
  metadata: {name: kube-proxy-node-5, namespace: kube-system, ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: kube-proxy, uid: kube-proxy, controller: true}]}
  spec: {nodeName: node-5, containers: [{name: kube-proxy, resources: {requests: {cpu: 100m, memory: 128Mi}}}]}
  status: {phase: Running}
- apiVersion: v1
  kind: Pod
  metadata: {name: web-6dd6-node-1, namespace: shop, labels: {pod-template-hash: 6dd6}, ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-6dd6, uid: web, controller: true}]}
  spec: {nodeName: node-1, containers: [{name: web, resources: {requests: {cpu: "2", memory: 3Gi}}}]}
  status: {phase: Running}
- apiVersion: v1
  kind: Pod
  metadata: {name: web-6dd6-node-2, namespace: shop, labels: {pod-template-hash: 6dd6}, ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-6dd6, uid: web, controller: true}]}
  spec: {nodeName: node-2, containers: [{name: web, resources: {requests: {cpu: "2", memory: 3Gi}}}]}
  status: {phase: Running}
- apiVersion: v1
  kind: Pod
  metadata: {name: web-6dd6-node-3, namespace: shop, labels: {pod-template-hash: 6dd6}, ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-6dd6, uid: web, controller: true}]}
  spec: {nodeName: node-3, containers: [{name: web, resources: {requests: {cpu: "2", memory: 3Gi}}}]}
  status: {phase: Running}
- apiVersion: v1
  kind: Pod
  metadata: {name: web-6dd6-node-4, namespace: shop, labels: {pod-template-hash: 6dd6}, ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-6dd6, uid: web, controller: true}]}
  spec: {nodeName: node-4, containers: [{name: web, resources: {requests: {cpu: "2", memory: 3Gi}}}]}
  status: {phase: Running}
- apiVersion: v1
  kind: Pod
  metadata: {name: search-6dd6-node-1, namespace: shop, labels: {pod-template-hash: 6dd6}, ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: search-6dd6, uid: search, controller: true}]}
  spec: {nodeName: node-1, containers: [{name: search, resources: {requests: {cpu: "1", memory: 10Gi}}}]}
  status: {phase: Running}
- apiVersion: v1
  kind: Pod
  metadata: {name: search-6dd6-node-2, namespace: shop, labels: {pod-template-hash: 6dd6}, ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: search-6dd6, uid: search, controller: true}]}
  spec: {nodeName: node-2, containers: [{name: search, resources: {requests: {cpu: "1", memory: 10Gi}}}]}
  status: {phase: Running}
- apiVersion: v1
  kind: Pod
  metadata: {name: report-node-5, namespace: batch, ownerReferences: [{apiVersion: batch/v1, kind: Job, name: report, uid: report, controller: true}]}
  spec: {nodeName: node-5, containers: [{name: report, resources: {requests: {cpu: "3", memory: 4Gi}}}]}
  status: {phase: Running}
kind: List
