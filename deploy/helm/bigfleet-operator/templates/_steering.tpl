{{/* Pod demand and steering. All templates here take $. The operator's extra settings take precedence. */}}

{{/* Not empty if the operator takes demand from pods by the chart's values. */}}
{{- define "bigfleet.readsPods" -}}
{{- if and .Values.podDemand (not (include "bigfleet.isAggregate" .)) }}yes{{ end }}
{{- end }}

{{/*
Not empty if the chart turns steering on. "auto" does so if the chart can grant the permission and limit it, and the
operator's extra settings neither rule steering out nor decide it themselves.
*/}}
{{- define "bigfleet.steers" -}}
{{- if eq (toString .Values.steering) "auto" }}
  {{- $decided := or (include "bigfleet.isAggregate" .) (regexMatch "(?i)[-_]steering" (include "bigfleet.extraSettings" .)) }}
  {{- if and .Values.rbac.create (not $decided) }}yes{{ end }}
{{- else if .Values.steering }}yes{{ end }}
{{- end }}

{{/* The flags of the features that the operator turns on by default, and the values off. A flag would override a variable. */}}
{{- define "bigfleet.featuresOff" -}}
{{- $isOn := dict "pod-demand" .Values.podDemand "steering" .Values.steering "default-pool" (include "bigfleet.passesPool" .) }}
{{- $flags := list }}
{{- range $flag, $on := $isOn }}
  {{- if not (or $on (regexMatch (print "(?i)[-_]" (replace "-" "." $flag)) (include "bigfleet.extraSettings" $))) }}
    {{- $flags = append $flags (printf "--%s=false" $flag) }}
  {{- end }}
{{- end }}
{{- toJson $flags }}
{{- end }}
