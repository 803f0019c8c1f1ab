{{/* How pods become demand: the settings of the pod controller, and of an operator with podDemand. */}}

{{/* Takes $. */}}
{{- define "bigfleet.demandArgs" -}}
- --priority-class-defaults=/etc/bigfleet/defaults/priority-class-defaults.yaml
{{- with .Values.excludeNamespaces }}
- {{ print "--exclude-namespaces=" (join "," .) | quote }}
{{- end }}
{{- /* An empty selector differs from the default one. */}}
{{- if kindIs "string" .Values.unmanagedNodeSelector }}
- {{ print "--unmanaged-node-selector=" .Values.unmanagedNodeSelector | quote }}
{{- end }}
{{- with .Values.terminatingPodGrace }}
- {{ print "--terminating-pod-grace=" . | quote }}
{{- end }}
{{- with .Values.defaultRequests }}
- {{ print "--default-requests=" . | quote }}
{{- end }}
{{- end }}

{{/* Takes (list $ NAME). */}}
{{- define "bigfleet.demandDefaults" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bigfleet.metadata" . | nindent 2 }}
data:
  priority-class-defaults.yaml: {{ (index . 0).Values.priorityClassDefaults | default dict | toYaml | quote }}
{{- end }}
