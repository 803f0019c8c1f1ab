{{- if include "bigfleet.enabled" . }}
{{- if .Values.serviceAccount.create }}
{{- include "bigfleet.serviceAccount" (list $ "bigfleet") }}
automountServiceAccountToken: false
{{- end }}
{{- end }}
