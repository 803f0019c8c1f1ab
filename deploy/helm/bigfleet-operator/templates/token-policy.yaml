{{- if include "bigfleet.enabled" . }}
{{- /* RBAC cannot limit creating and deleting to some Secrets, and a service account token would give the
operator that account's rights. */}}
{{- if and .Values.rbac.create (or (include "bigfleet.tokenGroup" .) (include "bigfleet.joinSecret" .)) }}
{{- $it := list $ "bigfleet-operator" }}
{{- $name := print (include "bigfleet.name" $it) "-tokens" }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  {{- include "bigfleet.metadataWith" (append $it (dict "name" $name "namespace" "")) | nindent 2 }}
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, DELETE], resources: [secrets]}
  matchConditions:
    - name: by-the-operator
      expression: request.userInfo.username == "system:serviceaccount:{{ include "bigfleet.namespace" . }}:{{ include "bigfleet.serviceAccountName" $it }}"
  variables:
    - name: secret
      expression: 'request.operation == "DELETE" ? oldObject : object'
  validations:
    - expression: >-
        variables.secret.type == "bootstrap.kubernetes.io/token" &&
        variables.secret.metadata.?labels["app.kubernetes.io/managed-by"].orValue("") == "bigfleet-operator" ||
        variables.secret.type == "Opaque" && variables.secret.metadata.name == "bigfleet-operator-identity" &&
        request.namespace == {{ include "bigfleet.namespace" . | quote }}
      message: BigFleet's operator may only create and delete its own bootstrap tokens and its identity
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
