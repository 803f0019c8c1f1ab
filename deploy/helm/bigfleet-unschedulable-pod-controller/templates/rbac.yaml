{{- if include "bigfleet.enabled" . }}
{{- $it := list $ "bigfleet-unschedulable-pod-controller" }}
{{- if .Values.serviceAccount.create }}
{{- include "bigfleet.serviceAccount" $it }}
{{- end }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "bigfleet.clusterMetadata" $it | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [pods, nodes]
    verbs: [get, list, watch]
  - apiGroups: [bigfleet.lucy.sh]
    resources: [capacityrequests]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [bigfleet.lucy.sh]
    resources: [capacityrequests/status]
    verbs: [patch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
{{- include "bigfleet.binding" (append $it "ClusterRole") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update, patch]
{{- include "bigfleet.binding" (append $it "Role") }}
{{- end }}
{{- end }}
