{{- $name := printf "%s.%s" .Release.Namespace .Release.Name }}
{{- $clusters := print .Release.Namespace "-clusters" }}
{{- $hasClusters := and .Values.provider.enabled .Values.furtherClusters }}
apiVersion: v1
kind: ServiceAccount
metadata: {name: {{ quote .Release.Name }}, namespace: {{ quote .Release.Namespace }}}
{{- if $hasClusters }}
---
{{- /* Not the release's namespace, whose Secrets include the key of the fleet's CA. */}}
apiVersion: v1
kind: Namespace
metadata: {name: {{ quote $clusters }}}
{{- end }}
{{- if .Values.rbac.create }}
{{- /* The rules by namespace. Those without one are for the cluster. */}}
{{- $roles := dict }}
{{- $grant := list }}
{{- if or .Values.clusterID (not .Values.provider.enabled) }}
  {{- $grant = append $grant (list "" (list "karpenter.sh") (list "nodepools") (list "get" "list" "watch")) }}
  {{- $grant = append $grant (list "" (list "karpenter.sh") (list "nodeclaims") (list "get" "list" "watch" "create" "patch" "delete")) }}
  {{- /* A claim's owner reference needs this where OwnerReferencesPermissionEnforcement is on. */}}
  {{- $grant = append $grant (list "" (list "karpenter.sh") (list "nodepools/finalizers") (list "update")) }}
  {{- $grant = append $grant (list "" .Values.rbac.apiGroups .Values.rbac.resources (list "get")) }}
  {{- $grant = append $grant (list "default" (list "") (list "events") (list "list")) }}
  {{- with .Values.karpenter }}
    {{- $grant = append $grant (list .namespace (list "") (list "services/proxy") (list "get") (printf "%s:%d" .service (int .port))) }}
    {{- /* It is created by server-side apply, so the name restricts `create` too. */}}
    {{- $grant = append $grant (list .namespace (list "coordination.k8s.io") (list "leases") (list "create" "patch") "bigfleet-karpenter-provider") }}
  {{- end }}
{{- end }}
{{- if $hasClusters }}
  {{- $grant = append $grant (list $clusters (list "") (list "secrets") (list "list" "patch")) }}
{{- end }}
{{- if not .Values.provider.enabled }}
  {{- $grant = append $grant (list .Release.Namespace (list "") (list "serviceaccounts/token") (list "create") .Release.Name) }}
{{- end }}
{{- range $grant }}
  {{- $rule := dict "apiGroups" (index . 1) "resources" (index . 2) "verbs" (index . 3) }}
  {{- with slice . 4 }}{{ $_ := set $rule "resourceNames" . }}{{ end }}
  {{- $_ := set $roles (first .) (append (get $roles (first .) | default list) $rule) }}
{{- end }}
{{- range $namespace, $rules := $roles }}
{{- $kind := ternary "Role" "ClusterRole" (ne $namespace "") }}
{{- $metadata := dict "name" $name }}
{{- with $namespace }}{{ $_ := set $metadata "namespace" . }}{{ end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata: {{ toJson $metadata }}
rules: {{ toJson $rules }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata: {{ toJson $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ quote $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ quote $.Release.Name }}, namespace: {{ quote $.Release.Namespace }}}
{{- end }}
{{- end }}
