{{/* Not empty if the operator renews the certificate that `bigfleet certs add-cluster` issued. Takes $. */}}
{{- define "bigfleet.renewsCertificate" -}}
{{- if and .Values.tls.enabled .Values.tls.key (ne (toString .Values.tls.renew) "false") }}true{{ end }}
{{- end }}

{{/* The Secret with the join token; empty if the cluster has its certificate from elsewhere. Takes $. */}}
{{- define "bigfleet.joinSecret" -}}
{{- if .Values.joinTokenSecretName }}{{ .Values.joinTokenSecretName }}
{{- else if .Values.joinToken }}{{ include "bigfleet.name" (list . "bigfleet-operator-join-token") }}
{{- end }}
{{- end }}
