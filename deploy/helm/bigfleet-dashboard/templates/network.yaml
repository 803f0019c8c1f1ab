{{- $it := list $ "bigfleet-dashboard" .Values }}
apiVersion: v1
kind: Service
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "bigfleet.selector" $it | nindent 4 }}
  ports:
    - {name: http, port: {{ .Values.service.port }}, targetPort: {{ quote .Values.service.targetPort }}}
{{- with .Values.ingress }}
{{- if .enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
  annotations: {{ toJson .annotations }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- if .tlsSecretName }}
  tls:
    - {hosts: [{{ quote .host }}], secretName: {{ quote .tlsSecretName }}}
  {{- end }}
  rules:
    - host: {{ quote .host }}
      http:
        paths:
          - path: {{ quote $.Values.basePath }}
            pathType: Prefix
            backend:
              service: {name: bigfleet-dashboard, port: {name: http}}
{{- end }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "bigfleet.selector" $it | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: {{ quote .Values.service.targetPort }}
      {{- with .Values.networkPolicy.peers }}
      from: {{ toJson . }}
      {{- end }}
    {{- include "bigfleet.metricsIngress" . | nindent 4 }}
{{- end }}
