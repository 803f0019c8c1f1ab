{{- /* Refuses Karpenter's NodeClaims for the NodePools that the operator holds, for as long as it renews its Lease. */}}
{{- if and (include "bigfleet.enabled" .) .Values.rbac.create (eq (toString .Values.bootstrap.distribution) "karpenter") }}
{{- $it := list $ "bigfleet-operator" }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  {{- include "bigfleet.metadataWith" (append $it (dict "name" "bigfleet-gate" "namespace" "")) | nindent 2 }}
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
  {{- include "bigfleet.metadataWith" (append $it (dict "name" "bigfleet-gate" "namespace" "")) | nindent 2 }}
spec:
  policyName: bigfleet-gate
  validationActions: [Deny]
  paramRef: {name: bigfleet-gate, namespace: {{ include "bigfleet.namespace" . | quote }}, parameterNotFoundAction: Allow}
{{- /* Helm adopts a kept object only for a release of the same name. */}}
{{- $kept := dict "name" (printf "bigfleet-gate-cache.%s.%s" .Release.Name .Release.Namespace) "namespace" "" "annotations" (dict "helm.sh/resource-policy" "keep") }}
---
# It refuses nothing, and outlives an uninstallation. An API server that once has no binding with a Lease as its parameter
# never reads Leases for a policy again, until it restarts: https://github.com/kubernetes/kubernetes/issues/130887
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  {{- include "bigfleet.metadataWith" (append $it $kept) | nindent 2 }}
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
  {{- include "bigfleet.metadataWith" (append $it $kept) | nindent 2 }}
spec:
  policyName: {{ $kept.name }}
  validationActions: [Audit]
  paramRef: {name: bigfleet-gate, namespace: {{ include "bigfleet.namespace" . | quote }}, parameterNotFoundAction: Allow}
---
# This one needs no Lease, so it also holds while the operator is down.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  {{- include "bigfleet.metadataWith" (append $it (dict "name" "bigfleet-gate-no-fallback" "namespace" "")) | nindent 2 }}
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
  {{- include "bigfleet.metadataWith" (append $it (dict "name" "bigfleet-gate-no-fallback" "namespace" "")) | nindent 2 }}
spec:
  policyName: bigfleet-gate-no-fallback
  validationActions: [Deny]
  paramRef:
    selector:
      matchLabels: {bigfleet.lucy.sh/fallback: never}
    parameterNotFoundAction: Allow
{{- end }}
