{{/* Not empty if the operator renews the certificate that `bigfleet certs add-cluster` issued. Takes $. */}}
{{- define "bigfleet.renewsCertificate" -}}
{{- if and .Values.tls.enabled .Values.tls.key (ne (toString .Values.tls.renew) "false") }}true{{ end }}
{{- end }}
