# The operator's rights in release 0.1.0. The old-rights scenario runs today's operator with them.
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
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch, patch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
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
