{{/* The bootstrap template's text; empty for none. */}}
{{- define "bigfleet.bootstrapTemplate" -}}
{{- if .Values.bootstrapTemplate }}{{ .Values.bootstrapTemplate }}
{{- else if .Values.bootstrap.distribution }}{{ .Files.Get (printf "files/bootstrap/%s.tmpl" .Values.bootstrap.distribution) }}
{{- end }}
{{- end }}

{{/* The group of minted tokens; empty when none are minted. kubeadm and k3s grant their own groups what joining needs. */}}
{{- define "bigfleet.tokenGroup" -}}
{{- if .Values.bootstrap.distribution }}system:bootstrappers:{{ .Values.bootstrap.distribution }}:default-node-token
{{- else if .Values.bootstrap.mintTokens }}system:bootstrappers:bigfleet
{{- end }}
{{- end }}
