{{- if include "bigfleet.enabled" . }}
{{- with include "bigfleet.renderedPool" . }}
{{- $isHook := eq . "hook" }}
{{- $annotations := ternary (dict "helm.sh/hook" "post-install") (dict "bigfleet.lucy.sh/default-pool" "true") $isHook }}
{{- $more := dict "name" (quote $.Values.defaultPool.name) "namespace" "" "annotations" $annotations }}
---
apiVersion: bigfleet.lucy.sh/v1alpha1
kind: CapacityPool
metadata:
  {{- include "bigfleet.metadataWith" (list $ "bigfleet-operator" $more) | nindent 2 }}
spec:
  {{- /* An object may exist already, and a limit could stop its cluster's growth. The operator adds it in a new cluster. */}}
  {{- ternary (include "bigfleet.defaultPoolSpec" $) ($.Values.defaultPool.spec | default dict | toYaml) $isHook | nindent 2 }}
{{- end }}
{{- if include "bigfleet.passesPool" . }}
{{- /* Without the release's labels, by which Argo CD would prune the pool. */}}
{{- $pool := dict "apiVersion" "bigfleet.lucy.sh/v1alpha1" "kind" "CapacityPool" "metadata" (dict "name" .Values.defaultPool.name) }}
{{- $_ := set $pool "spec" (include "bigfleet.defaultPoolSpec" . | fromYaml) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bigfleet.metadata" (list $ "bigfleet-operator-default-pool") | nindent 2 }}
data:
  pool.json: {{ toJson $pool | toJson }}
{{- end }}
{{- end }}
