apiVersion: v1
kind: ServiceAccount
metadata: {name: {{ quote .Release.Name }}, namespace: {{ quote .Release.Namespace }}}
{{- if .Values.rbac.create }}
{{- $kind := "ClusterRole" }}
{{- $metadata := dict "name" (printf "%s.%s" .Release.Namespace .Release.Name) }}
{{- with .Values.watchNamespace }}
  {{- $kind = "Role" }}
  {{- $_ := set $metadata "namespace" . }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata: {{ toJson $metadata }}
rules:
  - apiGroups: [cluster.x-k8s.io]
    resources: [clusters, machinedeployments]
    verbs: [list]
  - apiGroups: [cluster.x-k8s.io]
    resources: [machines]
    verbs: [get, list, create, patch, delete]
  - apiGroups: {{ toJson .Values.rbac.apiGroups }}
    resources: {{ toJson .Values.rbac.resources }}
    verbs: [get, list, create, delete]
  # For the control plane's version. Its kind depends on the provider.
  - apiGroups: [controlplane.cluster.x-k8s.io]
    resources: ["*"]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata: {{ toJson $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ quote $metadata.name }}}
subjects:
  - {kind: ServiceAccount, name: {{ quote .Release.Name }}, namespace: {{ quote .Release.Namespace }}}
{{- end }}
