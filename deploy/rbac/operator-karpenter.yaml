# With operator.yaml: lets BigFleet take over Karpenter's NodePools. The policy refuses Karpenter's NodeClaims for the pools
# that the operator holds, for as long as it renews its Lease.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bigfleet-gate
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: coordination.k8s.io/v1, kind: Lease}
  matchConstraints:
    objectSelector:
      matchExpressions: [{key: karpenter.sh/nodepool, operator: Exists}]
    resourceRules:
      - {apiGroups: [karpenter.sh], apiVersions: ["*"], operations: [CREATE], resources: [nodeclaims]}
      # The operator tests the policy with a dry run.
      - {apiGroups: [coordination.k8s.io], apiVersions: [v1], operations: [CREATE], resources: [leases]}
  variables:
    # CEL has no clock, but the API server has stamped the new object.
    - name: age
      expression: timestamp(object.metadata.creationTimestamp) - timestamp(params.spec.renewTime)
    - name: isFresh
      expression: variables.age > duration("-15s") && variables.age <= duration(string(params.spec.leaseDurationSeconds) + "s")
    - name: isHeld
      expression: >-
        request.resource.resource == "leases" ? object.metadata.name == "bigfleet-gate-probe" :
        object.metadata.labels["karpenter.sh/nodepool"] in params.metadata.annotations["bigfleet.lucy.sh/held-pools"].split(",")
  validations:
    - expression: '!variables.isFresh || !variables.isHeld || "bigfleet-machine" in object.metadata.?annotations.orValue({})'
      message: BigFleet is buying the nodes of this NodePool
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bigfleet-gate
spec:
  policyName: bigfleet-gate
  validationActions: [Deny]
  paramRef: {name: bigfleet-gate, namespace: bigfleet-system, parameterNotFoundAction: Allow}
---
# It refuses nothing, and should never be deleted. An API server that once has no binding with a Lease as its parameter
# never reads Leases for a policy again, until it restarts: https://github.com/kubernetes/kubernetes/issues/130887
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bigfleet-gate-cache
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: coordination.k8s.io/v1, kind: Lease}
  matchConstraints:
    resourceRules:
      - {apiGroups: [coordination.k8s.io], apiVersions: [v1], operations: [CREATE], resources: [leases], resourceNames: [bigfleet-gate-probe]}
  validations:
    - expression: "true"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bigfleet-gate-cache
spec:
  policyName: bigfleet-gate-cache
  validationActions: [Audit]
  paramRef: {name: bigfleet-gate, namespace: bigfleet-system, parameterNotFoundAction: Allow}
---
# This one needs no Lease, so it also holds while the operator is down.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bigfleet-gate-no-fallback
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: karpenter.sh/v1, kind: NodePool}
  matchConstraints:
    resourceRules:
      - {apiGroups: [karpenter.sh], apiVersions: ["*"], operations: [CREATE], resources: [nodeclaims]}
  validations:
    - expression: >-
        object.metadata.labels["karpenter.sh/nodepool"] != params.metadata.name ||
        !("bigfleet.lucy.sh/cluster-id" in params.metadata.annotations) ||
        "bigfleet-machine" in object.metadata.?annotations.orValue({})
      message: only BigFleet buys the nodes of this NodePool, because it has the label bigfleet.lucy.sh/fallback=never
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bigfleet-gate-no-fallback
spec:
  policyName: bigfleet-gate-no-fallback
  validationActions: [Deny]
  paramRef:
    selector:
      matchLabels: {bigfleet.lucy.sh/fallback: never}
    parameterNotFoundAction: Allow
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bigfleet-operator-karpenter
rules:
  - apiGroups: [bigfleet.lucy.sh]
    resources: [capacitypools]
    verbs: [get, create, update, delete]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [bigfleet-karpenter-provider]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bigfleet-operator-karpenter
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bigfleet-operator-karpenter
subjects:
  - kind: ServiceAccount
    name: bigfleet-operator
    namespace: bigfleet-system
