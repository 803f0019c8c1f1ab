{{- if include "bigfleet.enabled" . }}
{{- include "bigfleet.priorityQuota" (list $ "bigfleet-unschedulable-pod-controller") }}
{{- include "bigfleet.extraObjects" . }}
{{- end }}
