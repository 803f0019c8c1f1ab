{{- if include "bigfleet.enabled" . }}
{{- include "bigfleet.priorityQuota" (list $ "bigfleet-operator") }}
{{- include "bigfleet.extraObjects" . }}
{{- end }}
