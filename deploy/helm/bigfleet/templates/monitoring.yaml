{{- include "bigfleet.prometheusRule" (list $ "bigfleet") }}
{{- if .Values.grafanaDashboards.enabled }}
{{- range $path, $_ := .Files.Glob "files/dashboards/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bigfleet.metadata" (list $ (print "bigfleet-dashboard-" (base $path | trimSuffix ".json"))) | nindent 2 }}
    {{- with $.Values.grafanaDashboards.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
data:
  bigfleet-{{ base $path }}: |
    {{- $.Files.Get $path | nindent 4 }}
{{- end }}
{{- end }}
