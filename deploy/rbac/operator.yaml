# What `bigfleet operator` may do, and nothing else. Apply operator-steering.yaml with it, for the same
# installation as the chart's. Flags that need more say so:
# --force-delete-at-deadline needs delete on pods,
# --mint-bootstrap-tokens create and delete on secrets in kube-system.
---
apiVersion: v1
kind: Namespace
metadata:
  name: bigfleet-system
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: bigfleet-operator
  namespace: bigfleet-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bigfleet-operator
rules:
  - apiGroups: [bigfleet.lucy.sh]
    resources: [capacityrequests]
    verbs: [get, list, watch]
  - apiGroups: [bigfleet.lucy.sh]
    resources: [capacityrequests/status]
    verbs: [patch]
  - apiGroups: [bigfleet.lucy.sh]
    resources: [upcomingnodes]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [bigfleet.lucy.sh]
    resources: [upcomingnodes/status]
    verbs: [patch]
  - apiGroups: [bigfleet.lucy.sh]
    resources: [availablecapacities]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [bigfleet.lucy.sh]
    resources: [capacitypools]
    # create: the default pool of a new cluster.
    verbs: [list, watch, create]
  - apiGroups: [bigfleet.lucy.sh]
    resources: [capacitypools/status]
    verbs: [patch]
  # Without this rule, BigFleet and Karpenter may both buy a machine for a pod.
  - apiGroups: [karpenter.sh]
    resources: [nodepools]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [nodes]
    # delete: the Node of a released machine.
    verbs: [get, list, watch, patch, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  # Its UID tells the shard this cluster from another with the same id.
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: [kube-system]
    verbs: [list]
  # What decides where a pod fits and whether it may move. --rollup-mode=aggregate does without these four rules, except
  # that --daemonset-overhead=auto lists DaemonSets.
  - apiGroups: [""]
    resources: [namespaces, persistentvolumeclaims, persistentvolumes]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [daemonsets, replicasets, statefulsets]
    verbs: [list, watch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [list, watch]
  # Without these two rules, attach limits are ignored and pods with DRA claims get no machine.
  - apiGroups: [storage.k8s.io]
    resources: [csinodes]
    verbs: [list, watch]
  - apiGroups: [resource.k8s.io]
    resources: [deviceclasses, devicetaintrules, resourceclaims, resourceclaimtemplates, resourceslices]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [limitranges]
    verbs: [list, watch]
  - apiGroups: [scheduling.k8s.io]
    resources: [podgroups]
    verbs: [list, watch]
  # Without this rule, every node that is removed waits for load balancers, even if the cluster has none.
  - apiGroups: [""]
    resources: [services]
    verbs: [list, watch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bigfleet-operator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bigfleet-operator
subjects:
  - kind: ServiceAccount
    name: bigfleet-operator
    namespace: bigfleet-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: bigfleet-operator
  namespace: bigfleet-system
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update, patch]
  # The state that survives a restart. It is created by server-side apply, so the name restricts `create` too.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [bigfleet-operator-state]
    verbs: [get, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: bigfleet-operator
  namespace: bigfleet-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: bigfleet-operator
subjects:
  - kind: ServiceAccount
    name: bigfleet-operator
    namespace: bigfleet-system
