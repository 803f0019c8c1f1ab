{{/* The port at which the operator passes `kubectl bigfleet` to the shard; empty for none. Takes $. */}}
{{- define "bigfleet.ctlPort" -}}
{{- if not .Stack }}{{ with hasKey .Values "ctlPort" | ternary .Values.ctlPort 7781 | int }}{{ . }}{{ end }}{{ end }}
{{- end }}
