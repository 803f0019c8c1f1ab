{{/* Checks of values that a program would refuse at its start. Each takes (list PATH VALUE), and accepts nil. */}}

{{- define "bigfleet.checkDuration" -}}
{{- $value := index . 1 }}
{{- if not (or (kindIs "invalid" $value) (regexMatch `^\+?(0|(([0-9]+\.?[0-9]*|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+)$` (toString $value))) }}
  {{- fail (printf "%s is %q, which is not a duration: write one such as 90s, 1h30m, or 720h for 30 days" (index . 0) (toString $value)) }}
{{- end }}
{{- end }}

{{- define "bigfleet.checkPositiveDuration" -}}
{{- include "bigfleet.checkDuration" . }}
{{- if not (or (kindIs "invalid" (index . 1)) (regexMatch "[1-9]" (toString (index . 1)))) }}
  {{- fail (printf "%s is 0: write a longer duration, such as 8h" (index . 0)) }}
{{- end }}
{{- end }}

{{/* VALUE is a map of quantities. */}}
{{- define "bigfleet.checkQuantities" -}}
{{- range $name, $value := index . 1 | default dict }}
  {{- if not (regexMatch `^\+?([0-9]+\.?[0-9]*|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][-+]?[0-9]+)?$` (toString $value)) }}
    {{- fail (printf "%s.%s is %q, which is not a quantity: write one such as 64, 500m or 256Gi" (index $ 0) $name (toString $value)) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Takes (list PATH VALUES KNOWN). */}}
{{- define "bigfleet.checkWords" -}}
{{- range index . 1 }}
  {{- if not (has . (index $ 2)) }}
    {{- fail (printf "%s has %q, which is unknown: use %s" (index $ 0) (toString .) (join ", " (index $ 2))) }}
  {{- end }}
{{- end }}
{{- end }}
