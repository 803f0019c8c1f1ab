{{- if include "bigfleet.enabled" . }}
{{- include "bigfleet.priorityQuota" (list $ "bigfleet-dashboard") }}
{{- include "bigfleet.extraObjects" . }}
{{- end }}
