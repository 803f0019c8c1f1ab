# Optional, with operator.yaml: lets the operator restart the Deployments whose pods are annotated
# bigfleet.lucy.sh/move-by: rollout. Whoever may patch a Deployment can run any code in its pods.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bigfleet-operator-restarts
rules:
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bigfleet-operator-restarts
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bigfleet-operator-restarts
subjects:
  - kind: ServiceAccount
    name: bigfleet-operator
    namespace: bigfleet-system
