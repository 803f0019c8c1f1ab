{{- if include "bigfleet.enabled" . }}
{{- $it := list $ "bigfleet-dashboard" }}
apiVersion: v1
kind: Service
metadata:
  {{- include "bigfleet.metadataWith" (append $it (pick .Values.service "annotations")) | nindent 2 }}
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
  {{- include "bigfleet.metadataWith" (append $it (pick . "annotations")) | nindent 2 }}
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
              service: {name: {{ include "bigfleet.name" $it }}, port: {name: http}}
{{- end }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
{{- include "bigfleet.networkPolicy" $it }}
    - ports:
        - port: {{ quote .Values.service.targetPort }}
      {{- with .Values.networkPolicy.peers }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}
{{- end }}
