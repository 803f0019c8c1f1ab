{{/*
Not empty if the chart turns steering on. "auto" does so if the chart can grant the permission and limit it, and the
operator's extra settings neither rule steering out nor decide it themselves.
*/}}
{{- define "bigfleet.steers" -}}
{{- if eq (toString .Values.steering) "auto" }}
  {{- $decided := regexMatch "(?i)(rollup.mode[= ]aggregate|[-_]steering)" (include "bigfleet.extraSettings" .) }}
  {{- if and .Values.rbac.create (not $decided) }}yes{{ end }}
{{- else if .Values.steering }}yes{{ end }}
{{- end }}
