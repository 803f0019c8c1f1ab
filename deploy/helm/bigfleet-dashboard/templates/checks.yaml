{{- if include "bigfleet.enabled" . }}
{{- $mode := .Values.auth.mode }}
{{- if and (eq $mode "proxy") (not .Values.trustedProxies) }}
{{- fail "auth.mode is proxy; set trustedProxies to the proxy's addresses, such as 127.0.0.1 for a sidecar" }}
{{- end }}
{{- if and (eq $mode "mtls") (not .Values.auth.serverSecretName) }}
{{- fail "auth.mode is mtls; set auth.serverSecretName" }}
{{- end }}
{{- if and .Values.ingress.enabled (not .Values.ingress.host) }}
{{- fail "ingress.enabled is true; set ingress.host" }}
{{- end }}
{{- end }}
