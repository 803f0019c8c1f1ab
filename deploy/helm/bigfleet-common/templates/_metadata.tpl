{{/*
Names, labels and annotations.

Most templates of this library take (list $ NAME VALUES). NAME is an object's name without overrides, such as
bigfleet-shard, and VALUES are the values of its program. `helm upgrade --reuse-values` replaces a chart's defaults with
those of the installed release, so every value that a release lacks must be allowed to be missing.
*/}}

{{/* Not empty if the chart renders its objects. Within bigfleet-stack, that chart renders them. */}}
{{- define "bigfleet.enabled" -}}
{{- if and (ne (toString .Values.enabled) "false") (not (.Values.global).bigfleetStack) }}yes{{ end }}
{{- end }}

{{- define "bigfleet.namespace" -}}
{{ .Values.namespace | default .Release.Namespace }}
{{- end }}

{{/* NAME with another prefix than the chart's own. Takes (list $ NAME PREFIX). An alias changes .Chart.Name. */}}
{{- define "bigfleet.renamed" -}}
{{- $own := index (index . 0).Chart.Annotations "bigfleet.lucy.sh/prefix" -}}
{{ index . 2 | default $own }}{{ index . 1 | trimPrefix $own }}
{{- end }}

{{/* The name that an object gets. */}}
{{- define "bigfleet.name" -}}
{{- $values := (index . 0).Values -}}
{{ include "bigfleet.renamed" (list (index . 0) (index . 1) ($values.fullnameOverride | default $values.nameOverride)) }}
{{- end }}

{{- define "bigfleet.selector" -}}
{{- $root := index . 0 -}}
app.kubernetes.io/name: {{ include "bigfleet.renamed" (list $root (index . 1) $root.Values.nameOverride) }}
app.kubernetes.io/instance: {{ $root.Release.Name | quote }}
{{- end }}

{{/*
The labels and annotations of an object or a pod. Takes (list $ NAME MORE), where MORE may have labels and annotations.
Selectors depend on the chart's own labels, so no value replaces them.
*/}}
{{- define "bigfleet.marks" -}}
{{- $root := index . 0 }}
{{- $more := index . 2 }}
{{- $labels := include "bigfleet.selector" . | fromYaml }}
{{- $_ := set $labels "app.kubernetes.io/part-of" "bigfleet" }}
{{- $_ := set $labels "app.kubernetes.io/managed-by" $root.Release.Service }}
{{- /* `kubectl bigfleet` finds the Service bigfleet-shard by this label. */}}
{{- $component := index . 1 | trimPrefix "bigfleet-" }}
{{- if has $component (list "shard" "coordinator" "fakecloud" "operator" "unschedulable-pod-controller" "dashboard" "certs") }}
{{- $_ := set $labels "app.kubernetes.io/component" $component }}
{{- end -}}
labels:
  {{- mergeOverwrite (dict) ($root.Values.commonLabels | default dict) ($more.labels | default dict) $labels | toYaml | nindent 2 }}
{{- with mergeOverwrite (dict) ($root.Values.commonAnnotations | default dict) ($more.annotations | default dict) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Takes (list $ NAME MORE). MORE may have labels, annotations, a literal name, and a namespace; "" is none. */}}
{{- define "bigfleet.metadataWith" -}}
{{- $more := index . 2 -}}
name: {{ $more.name | default (include "bigfleet.name" .) }}
{{- with ternary $more.namespace (include "bigfleet.namespace" (index . 0)) (hasKey $more "namespace") }}
namespace: {{ quote . }}
{{- end }}
{{ include "bigfleet.marks" . }}
{{- end }}

{{- define "bigfleet.metadata" -}}
{{ include "bigfleet.metadataWith" (list (index . 0) (index . 1) dict) }}
{{- end }}

{{- define "bigfleet.clusterMetadata" -}}
{{ include "bigfleet.metadataWith" (list (index . 0) (index . 1) (dict "namespace" "")) }}
{{- end }}
