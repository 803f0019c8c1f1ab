{{- if include "bigfleet.enabled" . }}
{{- include "bigfleet.prometheusRule" (list $ "bigfleet") }}
{{- if .Values.grafanaDashboards.enabled }}
{{- range $path, $_ := .Files.Glob "files/dashboards/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- $name := print "bigfleet-dashboard-" (base $path | trimSuffix ".json") }}
  {{- include "bigfleet.metadataWith" (list $ $name (pick $.Values.grafanaDashboards "labels")) | nindent 2 }}
data:
  bigfleet-{{ base $path }}: |
    {{- $.Files.Get $path | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
