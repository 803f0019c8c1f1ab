# With operator.yaml: lets the operator add tolerations to pending pods, which turns steering on. RBAC cannot limit a
# patch to some fields, and a pod's image can be patched too, so the admission policy refuses every other change.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bigfleet-operator-steering
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [pods]}
  matchConditions:
    - name: by-the-operator
      expression: request.userInfo.username == "system:serviceaccount:bigfleet-system:bigfleet-operator"
  variables:
    - {name: old, expression: dyn(oldObject)}
    - {name: new, expression: dyn(object)}
  validations:
    - expression: >-
        variables.new.spec.all(field, field == "tolerations" || field in variables.old.spec && variables.new.spec[field] == variables.old.spec[field]) &&
        variables.old.spec.all(field, field in variables.new.spec) &&
        ["labels", "annotations", "ownerReferences", "finalizers"].all(field, variables.new.metadata[?field] == variables.old.metadata[?field]) &&
        variables.new.spec.?tolerations.orValue([]).all(one,
          one in variables.old.spec.?tolerations.orValue([]) || one.?key.orValue("") == "bigfleet.lucy.sh/planned-pods")
      message: BigFleet's operator may only add tolerations of bigfleet.lucy.sh/planned-pods to a pod
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bigfleet-operator-steering
spec:
  policyName: bigfleet-operator-steering
  validationActions: [Deny]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bigfleet-operator-steering
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bigfleet-operator-steering
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bigfleet-operator-steering
subjects:
  - kind: ServiceAccount
    name: bigfleet-operator
    namespace: bigfleet-system
