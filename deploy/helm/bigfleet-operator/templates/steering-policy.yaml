{{- if include "bigfleet.enabled" . }}
{{- /* RBAC cannot limit a patch to some fields, and a pod's image can be patched too. */}}
{{- if and .Values.rbac.create (include "bigfleet.steers" .) }}
{{- $it := list $ "bigfleet-operator" }}
{{- $name := print (include "bigfleet.name" $it) "-steering" }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  {{- include "bigfleet.metadataWith" (append $it (dict "name" $name "namespace" "")) | nindent 2 }}
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [pods]}
  matchConditions:
    - name: by-the-operator
      expression: request.userInfo.username == "system:serviceaccount:{{ include "bigfleet.namespace" . }}:{{ include "bigfleet.serviceAccountName" $it }}"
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
  {{- include "bigfleet.metadataWith" (append $it (dict "name" $name "namespace" "")) | nindent 2 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
{{- end }}
