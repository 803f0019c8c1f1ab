{{/* Karpenter's Service, if the operator opens a tunnel to the Karpenter provider. Takes $. */}}
{{- define "bigfleet.karpenterService" -}}
{{- if and (eq (toString .Values.bootstrap.distribution) "karpenter") (not .HasLocalProvider) }}
{{- merge (.Values.karpenter | default dict | deepCopy) (dict "namespace" "kube-system" "service" "karpenter" "port" 8080) | toJson }}
{{- end }}
{{- end }}
