{{- if include "bigfleet.enabled" . }}
{{- if .Values.crds.install }}
{{- range $path, $_ := .Files.Glob "files/crds/*.yaml" }}
{{- $crd := $.Files.Get $path | fromYaml }}
{{- /* Deleting a definition would delete all its objects. */}}
{{- $_ := set $crd.metadata "annotations" (merge (dict "helm.sh/resource-policy" "keep") ($crd.metadata.annotations | default dict) ($.Values.commonAnnotations | default dict)) }}
{{- with $.Values.commonLabels }}
{{- $_ := set $crd.metadata "labels" (merge ($crd.metadata.labels | default dict) .) }}
{{- end }}
---
{{ toYaml $crd }}
{{- end }}
{{- end }}
{{- end }}
