{{- /* RBAC cannot limit creating and deleting to some Secrets, and a service account token in kube-system would give the
operator that account's rights. */}}
{{- if and .Values.rbac.create (include "bigfleet.tokenGroup" .) }}
{{- $it := list $ "bigfleet-operator" }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: bigfleet-operator-tokens
  labels:
    {{- include "bigfleet.labels" $it | nindent 4 }}
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, DELETE], resources: [secrets]}
  matchConditions:
    - name: by-the-operator
      expression: request.userInfo.username == "system:serviceaccount:{{ include "bigfleet.namespace" . }}:{{ .Values.serviceAccount.name }}"
  variables:
    - name: secret
      expression: 'request.operation == "DELETE" ? oldObject : object'
  validations:
    - expression: >-
        variables.secret.type == "bootstrap.kubernetes.io/token" &&
        variables.secret.metadata.?labels["app.kubernetes.io/managed-by"].orValue("") == "bigfleet-operator"
      message: BigFleet's operator may only create and delete its own bootstrap tokens
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: bigfleet-operator-tokens
  labels:
    {{- include "bigfleet.labels" $it | nindent 4 }}
spec:
  policyName: bigfleet-operator-tokens
  validationActions: [Deny]
{{- end }}
