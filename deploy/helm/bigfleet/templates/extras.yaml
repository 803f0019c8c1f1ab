{{- if include "bigfleet.enabled" . }}
{{- include "bigfleet.priorityQuota" (list $ "bigfleet") }}
{{- include "bigfleet.extraObjects" . }}
{{- end }}
