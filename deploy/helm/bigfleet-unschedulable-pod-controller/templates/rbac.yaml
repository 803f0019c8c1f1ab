{{- $it := list $ "bigfleet-unschedulable-pod-controller" }}
{{- $namespace := include "bigfleet.namespace" . }}
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "bigfleet.metadata" (list $ .Values.serviceAccount.name) | nindent 2 }}
{{- end }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bigfleet-unschedulable-pod-controller
  labels:
    {{- include "bigfleet.labels" $it | nindent 4 }}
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
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bigfleet-unschedulable-pod-controller
  labels:
    {{- include "bigfleet.labels" $it | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: bigfleet-unschedulable-pod-controller}
subjects:
  - {kind: ServiceAccount, name: {{ .Values.serviceAccount.name }}, namespace: {{ $namespace | quote }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: bigfleet-unschedulable-pod-controller
  namespace: {{ $namespace | quote }}
  labels:
    {{- include "bigfleet.labels" $it | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: bigfleet-unschedulable-pod-controller
  namespace: {{ $namespace | quote }}
  labels:
    {{- include "bigfleet.labels" $it | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: bigfleet-unschedulable-pod-controller}
subjects:
  - {kind: ServiceAccount, name: {{ .Values.serviceAccount.name }}, namespace: {{ $namespace | quote }}}
{{- end }}
