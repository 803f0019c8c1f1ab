{{- if include "bigfleet.enabled" . }}
{{- with include "bigfleet.defaultPool" . }}
{{- $more := dict "name" (quote $.Values.defaultPool.name) "namespace" "" }}
{{- if eq . "hook" }}
{{- $_ := set $more "annotations" (dict "helm.sh/hook" "post-install") }}
{{- end }}
apiVersion: bigfleet.lucy.sh/v1alpha1
kind: CapacityPool
metadata:
  {{- include "bigfleet.metadataWith" (list $ "bigfleet-operator" $more) | nindent 2 }}
spec:
  {{- include "bigfleet.defaultPoolSpec" $ | nindent 2 }}
{{- end }}
{{- end }}
