# The one right that `bigfleet operator --daemonset-overhead=auto` needs. operator.yaml includes it; apply this file only
# beside a role that is cut down for --rollup-mode=aggregate.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bigfleet-operator-daemonset-overhead
rules:
  - apiGroups: [apps]
    resources: [daemonsets]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bigfleet-operator-daemonset-overhead
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bigfleet-operator-daemonset-overhead
subjects:
  - kind: ServiceAccount
    name: bigfleet-operator
    namespace: bigfleet-system
