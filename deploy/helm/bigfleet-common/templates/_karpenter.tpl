{{/*
The rights of the Karpenter provider in a cluster, for its own service account or for the operator that passes its
requests. Takes (list $ NAME KARPENTER), where KARPENTER has namespace, service and port.
*/}}
{{- define "bigfleet.karpenterRoles" -}}
{{- $root := index . 0 }}
{{- $karpenter := index . 2 }}
{{- $rbac := $root.Values.rbac }}
{{- $groups := $rbac.apiGroups | default (list "karpenter.k8s.aws" "eks.amazonaws.com" "karpenter.azure.com" "karpenter.k8s.gcp" "karpenter.kwok.sh") }}
{{- $classes := $rbac.resources | default (list "ec2nodeclasses" "nodeclasses" "aksnodeclasses" "gcenodeclasses" "kwoknodeclasses") }}
{{- /* A grant has a namespace, which is empty for the cluster, then groups, resources, verbs and any names. */}}
{{- $grants := list (list "" (list "karpenter.sh") (list "nodepools") (list "get" "list" "watch")) }}
{{- $grants = append $grants (list "" (list "karpenter.sh") (list "nodeclaims") (list "get" "list" "watch" "create" "patch" "delete")) }}
{{- /* A claim's owner reference needs this where OwnerReferencesPermissionEnforcement is on. */}}
{{- $grants = append $grants (list "" (list "karpenter.sh") (list "nodepools/finalizers") (list "update")) }}
{{- $grants = append $grants (list "" $groups $classes (list "get")) }}
{{- $grants = append $grants (list "default" (list "") (list "events") (list "list")) }}
{{- with $karpenter }}
  {{- $grants = append $grants (list .namespace (list "") (list "services/proxy") (list "get") (printf "%s:%d" .service (int .port))) }}
  {{- /* It is created by server-side apply, so the name restricts `create` too. */}}
  {{- $grants = append $grants (list .namespace (list "coordination.k8s.io") (list "leases") (list "create" "patch") "bigfleet-karpenter-provider") }}
{{- end }}
{{- $roles := dict }}
{{- range $grants }}
  {{- $rule := dict "apiGroups" (index . 1) "resources" (index . 2) "verbs" (index . 3) }}
  {{- with slice . 4 }}{{ $_ := set $rule "resourceNames" . }}{{ end }}
  {{- $_ := set $roles (first .) (append (get $roles (first .) | default list) $rule) }}
{{- end }}
{{- $it := list $root (index . 1) }}
{{- $name := printf "%s.%s" (include "bigfleet.name" $it) (include "bigfleet.namespace" $root) }}
{{- range $namespace, $rules := $roles }}
{{- $kind := ternary "Role" "ClusterRole" (ne $namespace "") }}
{{- $metadata := include "bigfleet.metadataWith" (append $it (dict "name" $name "namespace" $namespace)) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  {{- $metadata | nindent 2 }}
rules: {{ toJson $rules }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  {{- $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ quote $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "bigfleet.serviceAccountName" $it }}, namespace: {{ include "bigfleet.namespace" $root | quote }}}
{{- end }}
{{- end }}
